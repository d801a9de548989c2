// Adjusts the search page of Sphinx.
document.addEventListener("DOMContentLoaded", () => {
  // Excerpts need to fetch the pages, which a browser forbids without a server.
  DOCUMENTATION_OPTIONS.SHOW_SEARCH_SUMMARY = location.protocol !== "file:";
  // Sphinx drops the numbers of a query.
  const parseWords = Search._parseQuery;
  Search._parseQuery = (query) => {
    const parsed = parseWords(query);
    for (const number of query.match(/\b\d+\b/g) ?? []) parsed[1].add(number);
    return parsed;
  };
  // Sphinx finds an entry of the index only if it contains the query. A question can also contain the entry.
  const wordsOf = (text) => text.toLowerCase().split(/[^\w.-]+/).map((word) => word.replace(/s$/, ""));
  const search = Search._performSearch;
  Search._performSearch = (query, ...terms) => {
    const { indexentries, docnames, titles, filenames } = Search._index;
    const [results, asked] = [search(query, ...terms), wordsOf(query)];
    for (const [entry, places] of Object.entries(indexentries)) {
      if (!wordsOf(entry).every((word) => asked.includes(word))) continue;
      for (const [file, id] of places) {
        if (results.some(([page, , anchor]) => page === docnames[file] && anchor === `#${id}`)) continue;
        results.push([docnames[file], titles[file], `#${id}`, null, 12 + 4 * wordsOf(entry).length, filenames[file], "index"]);
      }
    }
    return results.sort((one, other) => one[4] - other[4]); // the best one comes last
  };
  // Matching headings come first, and pages for contributors come after those for users.
  Scorer.score = ([page, , anchor, , score]) => score + (anchor ? 10 : 0) - (/^(internals|repository)\//.test(page) ? 4 : 0);
});
