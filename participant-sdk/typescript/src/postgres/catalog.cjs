// Keeps what concordat_catalog() says for a while, because that function reads all functions and constraints.
const { outsideBranch } = require("../shared/context.cjs");

/** @import { Catalog } from "./pg_real.cjs" */

const LONGEST_AGE = 10_000;

class CatalogCache {
  /** @type {Promise<Catalog> | undefined} */
  #catalog;
  #readAt = 0;
  #load;

  /** @param {() => Promise<string>} load */
  constructor(load) {
    this.#load = load;
  }

  read() {
    if (!this.#catalog || performance.now() - this.#readAt >= LONGEST_AGE) {
      this.#readAt = performance.now();
      this.#catalog = outsideBranch(this.#load).then((text) => JSON.parse(text));
    }
    return this.#catalog.catch((error) => {
      this.drop();
      throw error;
    });
  }

  drop() {
    this.#catalog = undefined;
  }
}

exports.CatalogCache = CatalogCache;
