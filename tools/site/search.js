// Ranks the results of mdBook's search with BM25. Its own ranking prefers the shortest sections, which are those of the generated
// reference. It also expands every word, so that "CLI" finds "client", and it can't tell stale_token from "stale" and "token".
'use strict';

(() => {
  // A reader who searches for a task wants its guide first. Parts of SUMMARY.md that aren't named here have the weight 1.
  const partWeights = { Reference: 0.75, Contribute: 0.45 };
  const pageWeights = { 'reference/cli.html': 0.65, 'reference/routes.html': 0.55, 'project/CHANGELOG.html': 0.35 };
  const headingBoost = 1.2; // the heading of the section has the word
  const titleBoost = 0.6; // the name of the page, or a heading above the section, has it
  const pairWeight = 0.6; // two words follow each other as in the query
  const prefixWeight = 0.5; // a word begins with an unfinished one of the query
  const repeatWeight = 0.85; // for each better section of the same page, so that one page doesn't fill the list
  const k1 = 1.2;
  const b = 0.4;

  const fillers = new Set('a an and are be can do does for how i if in is it me my of on or should that the to what when which why with you your'.split(' '));
  const stems = new Map();

  function stem(word) {
    if (!stems.has(word)) stems.set(word, elasticlunr.stemmer(word));
    return stems.get(word);
  }

  const words = text => (text.toLowerCase().match(/[a-z0-9]+/g) ?? []).filter(word => !fillers.has(word));

  // terms returns the stems of a text, and each pair of neighbours. The pairs also find names such as max-data.
  function terms(text) {
    const single = words(text).map(stem);
    return { single, pairs: single.slice(1).map((word, i) => `${single[i]} ${word}`) };
  }

  function count(text) {
    const { single, pairs } = terms(text);
    const counts = new Map();
    for (const term of [...single, ...pairs]) counts.set(term, (counts.get(term) ?? 0) + 1);
    return counts;
  }

  // weightsOfParts maps the URL of each page in the sidebar to the weight of its part.
  function weightsOfParts() {
    const weights = new Map();
    let weight = 1;
    for (const entry of document.querySelectorAll('.chapter .part-title, .chapter a[href]')) {
      if (entry.href) weights.set(entry.href, weight);
      else weight = partWeights[entry.textContent] ?? 1;
    }
    return weights;
  }

  function readSections(docs) {
    const parts = weightsOfParts();
    return Object.entries(docs).map(([ref, doc]) => {
      const page = window.search.doc_urls[ref].split('#')[0];
      return {
        ref, doc, page,
        weight: pageWeights[page] ?? parts.get(new URL(path_to_root + page, location.href).href) ?? 1,
        length: words(doc.body).length,
        body: count(doc.body),
        heading: count(doc.title),
        title: count(doc.breadcrumbs.slice(0, doc.breadcrumbs.lastIndexOf('»'))),
      };
    });
  }

  let sections;
  let averageLength;

  // scores returns the score of each section for one term.
  function scores(term) {
    const matches = sections.map(s => {
      const frequency = s.body.get(term) ?? 0;
      const inBody = frequency * (k1 + 1) / (frequency + k1 * (1 - b + b * s.length / averageLength));
      return inBody + (s.heading.has(term) ? headingBoost : 0) + (s.title.has(term) ? titleBoost : 0);
    });
    const found = matches.filter(match => match > 0).length;
    const rarity = Math.log(1 + (sections.length - found + 0.5) / (found + 0.5));
    return matches.map(match => match * rarity);
  }

  // scoresOfWord is like scores, but tries the completions of a word that no section has.
  function scoresOfWord(word) {
    const exact = scores(stem(word));
    if (exact.some(score => score > 0)) return exact;
    const completions = [...stems].filter(([other]) => other.startsWith(word)).map(([, term]) => term);
    const all = [...new Set(completions)].slice(0, 30).map(scores);
    return exact.map((_, i) => prefixWeight * Math.max(0, ...all.map(each => each[i])));
  }

  elasticlunr.Index.prototype.search = function (query) {
    sections ??= readSections(this.documentStore.docs);
    averageLength ??= sections.reduce((sum, s) => sum + s.length, 0) / sections.length;
    const byWord = words(query).map(scoresOfWord);
    const byPair = terms(query).pairs.map(scores);
    const sum = (rows, i) => rows.reduce((total, row) => total + row[i], 0);
    const byScore = (x, y) => y.score - x.score;

    const results = sections.map((s, i) => {
      const share = byWord.filter(row => row[i] > 0).length / byWord.length;
      return { ref: s.ref, doc: s.doc, page: s.page, score: s.weight * Math.sqrt(share) * (sum(byWord, i) + pairWeight * sum(byPair, i)) };
    }).filter(result => result.score > 0).sort(byScore);

    const shown = new Map();
    for (const result of results) {
      const better = shown.get(result.page) ?? 0;
      shown.set(result.page, better + 1);
      result.score *= repeatWeight ** better;
    }
    return results.sort(byScore);
  };
})();
