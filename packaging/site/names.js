// mdBook's search matches only the beginning of a word, and a name such as profiler.Effect is one word to it.
// With this script it also matches behind punctuation, so that stop.timeout finds failover.workload.stop.timeout.
(() => {
  // The index is a tree with one character on each edge. df is the number of sections that have a node's word.
  function* wordsBelow(node, prefix) {
    if (node.df > 0) yield prefix;
    for (const edge of Object.keys(node)) {
      if (edge !== 'df' && edge !== 'docs') yield* wordsBelow(node[edge], prefix + edge);
    }
  }

  elasticlunr.InvertedIndex.prototype.expandToken = function (term) {
    if (term === '') return [];

    this.words ??= [...wordsBelow(this.root, '')];
    const inside = [...'._/(='].map(mark => mark + term);
    return this.words.filter(word => word.startsWith(term) || inside.some(part => word.includes(part)));
  };
})();
