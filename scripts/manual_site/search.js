// Adjusts the search page of Sphinx.
document.addEventListener("DOMContentLoaded", () => {
  // Excerpts need to fetch the pages, which a browser forbids without a server.
  DOCUMENTATION_OPTIONS.SHOW_SEARCH_SUMMARY = location.protocol !== "file:";
  // Matching headings come first, and pages for contributors come after those for users.
  Scorer.score = ([page, , anchor, , score]) => score + (anchor ? 10 : 0) - (/^(internals|repository)\//.test(page) ? 4 : 0);
});
