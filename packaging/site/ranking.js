// This script orders the results of mdBook's search. Sections that have all words of the query come first, the guides
// before the reference. Sections that lack some words follow, because a reader may use a word that the manual does not.
(() => {
  // The index only has links, so it counts as reference too.
  const reference = /^docs\/(reference\/|settings\.html|README\.html)/;
  const isReference = result => reference.test(window.search.doc_urls[result.ref]);

  const searchFor = elasticlunr.Index.prototype.search;

  elasticlunr.Index.prototype.search = function (query, options) {
    // The pipeline drops words such as "the", which the index does not have.
    const words = [...new Set(elasticlunr.tokenizer(query))].filter(word => this.pipeline.run([word])[0]);

    const sections = new Map();
    for (const word of words) {
      for (const {ref, doc, score} of searchFor.call(this, word, options)) {
        const section = sections.get(ref) ?? {ref, doc, score: 0, matches: 0};
        section.score += score;
        section.matches++;
        sections.set(ref, section);
      }
    }

    return [...sections.values()]
      .filter(section => section.matches >= words.length / 2)
      .sort((a, b) => b.matches - a.matches || isReference(a) - isReference(b) || b.score - a.score);
  };
})();
