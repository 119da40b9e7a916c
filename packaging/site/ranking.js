// This script orders the results of mdBook's search. Sections that contain all words of the query come first, and among
// them the guides come before the reference. Sections that lack some words are still listed, because a reader may use a
// word that the manual does not use.
(() => {
  // The manual's index page, README.html, contains only links, so it is ranked like the reference.
  const reference = /^docs\/(reference\/|settings\.html|README\.html)/;
  const isReference = result => reference.test(window.search.doc_urls[result.ref]);
  const isAnswer = result => window.search.doc_urls[result.ref].startsWith('docs/questions.html');
  const answerWeight = 1.5;

  // Readers may search with the terms of other tools. Each string below is a group of synonyms, and a search for one of
  // its words also finds the others.
  const synonyms = [
    'machine node server host',
    'master leader primary',
    'slave replica standby follower secondary',
    'failover takeover',
    'switchover handover',
    'setting config configuration',
    'remove delete',
    'upgrade update',
    'two 2 dual',
    'three 3',
  ].map(group => group.split(' '));
  const synonymWeight = 0.7;

  const searchFor = elasticlunr.Index.prototype.search;

  // Searches for the word and for each of its synonyms. If several of these searches find the same section, only the
  // result with the highest score is returned for that section.
  function sectionsWith(index, word, options) {
    const stem = text => index.pipeline.run([text])[0];
    const group = synonyms.find(group => group.some(other => stem(other) === stem(word))) ?? [];

    const results = searchFor.call(index, word, options);
    for (const synonym of group) {
      // A synonym has to match as a whole word. Otherwise a search for "two", whose synonym is "2", would also find
      // "200".
      for (const result of searchFor.call(index, synonym, {...options, expand: false})) {
        results.push({...result, score: result.score * synonymWeight});
      }
    }

    results.sort((a, b) => a.score - b.score);
    return new Map(results.map(result => [result.ref, result])).values();
  }

  elasticlunr.Index.prototype.search = function (query, options) {
    // Leave out stop words such as "the", which are not indexed. The pipeline of elasticlunr returns nothing for them.
    const words = [...new Set(elasticlunr.tokenizer(query))].filter(word => this.pipeline.run([word])[0]);

    const sections = new Map();
    for (const word of words) {
      for (const {ref, doc, score} of sectionsWith(this, word, options)) {
        const section = sections.get(ref) ?? {ref, doc, score: 0, matches: 0};
        section.score += score;
        section.matches++;
        sections.set(ref, section);
      }
    }

    // Sections are ranked by how many words of the query they contain, which favours long sections. The answers in
    // docs/questions.html are only three sentences long. To make up for that, an answer that contains at least two of
    // the words is credited with one word that it lacks.
    for (const section of [...sections.values()].filter(isAnswer)) {
      section.score *= answerWeight;
      if (section.matches >= 2 && section.matches < words.length) section.matches++;
    }

    return [...sections.values()]
      .filter(section => section.matches >= words.length / 2)
      .sort((a, b) => b.matches - a.matches || isReference(a) - isReference(b) || b.score - a.score);
  };
})();
