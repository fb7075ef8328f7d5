// Indexes and ranks the sections of the manual. The build and the browser share this code.
import MiniSearch from 'minisearch';
import { stemmer } from 'stemmer';
import { phrases, stopWords, synonyms } from './vocabulary.mjs';

/** @typedef {{id: string, page: string, heading: string, text: string, keywords?: string}} Section The ID is the section's URL. */

/**
 * Returns the stems of the significant words. A name such as NO_QUORUM counts both whole and in parts.
 * @param {string} text
 * @returns {string[]}
 */
export function findTerms(text) {
  const joined = phrases.reduce((result, [pattern, word]) => result.replace(pattern, word), text.toLowerCase());
  return (joined.match(/[a-z\d]+(?:[_-][a-z\d]+)*/g) ?? [])
    .flatMap((word) => (/[_-]/.test(word) ? [word, ...word.split(/[_-]/)] : word))
    .filter((word) => !stopWords.has(word))
    .map(stemmer);
}

const options = { fields: ['content'], storeFields: ['page', 'heading', 'text', 'keywords'], tokenize: findTerms };
const synonymGroups = synonyms.map(findTerms);

/** @param {Section[]} sections */
export function buildIndex(sections) {
  const index = new MiniSearch(options);
  for (const section of sections) {
    // Repetition weighs the parts. With a field for each, a common word would count as rare whenever few headings have it.
    const heading = `${section.heading} ${/[a-z][A-Z]/.test(section.heading) ? section.heading.replace(/[A-Z]/g, ' $&') : ''} `;
    index.add({ ...section, content: `${heading}${section.keywords ?? ''} `.repeat(4) + `${section.page} `.repeat(2) + section.text });
  }
  return JSON.stringify(index);
}

/** @param {string} json the result of buildIndex */
export const loadIndex = (json) => MiniSearch.loadJSON(json, options);

/**
 * Ranks guides before the reference, and the reference before generated pages and those for contributors. A section with
 * keywords ranks before all of these.
 * @param {string} url
 */
function weighPage(url) {
  if (/^(reference\/(api\/|fields)|development\/|contributing|contents)/.test(url)) return 0.55;
  return url.startsWith('reference/') ? 0.8 : 1;
}

/**
 * Returns the best sections, at most two of each page, with the terms that they matched.
 * @param {MiniSearch} index
 * @param {string} question
 * @returns {(Section & {terms: string[]})[]}
 */
export function search(index, question) {
  /** @type {(term: string, extra?: import('minisearch').SearchOptions) => import('minisearch').SearchResult[]} */
  const lookUp = (term, extra) => index.search(term, { tokenize: (stem) => [stem], bm25: { k: 2, b: 0.5, d: 0 }, ...extra });
  const results = new Map();
  const terms = findTerms(question);
  const words = new Set(terms.length > 0 ? terms : findTerms('introduction')); // "What is hoist?" has only stop words
  for (const term of words) {
    const related = synonymGroups.filter((group) => group.includes(term)).flat();
    let hits = [...lookUp(term), ...related.flatMap((other) => lookUp(other, { boostTerm: () => 0.6 }))];
    if (hits.length === 0) hits = lookUp(term, { prefix: true, fuzzy: term.length > 5 && 1 }); // an unfinished or misspelt word
    // A word counts once for a section, with its best synonym.
    for (const [id, hit] of new Map(hits.sort((a, b) => a.score - b.score).map((each) => [each.id, each]))) {
      const sum = results.get(id) ?? { score: 0, terms: [] };
      results.set(id, { ...hit, score: sum.score + hit.score, terms: [...sum.terms, ...hit.terms] });
    }
  }
  const shown = new Map();
  return [...results.values()]
    .map((result) => ({ ...result, score: result.score * (result.keywords ? 1.15 : weighPage(result.id)) }))
    .sort((a, b) => b.score - a.score)
    .slice(0, 50)
    .map((result) => ({ ...result, score: result.score * (1 + countTermsTogether(result) / words.size) }))
    .sort((a, b) => b.score - a.score)
    .filter(({ page }) => shown.set(page, (shown.get(page) ?? 0) + 1).get(page) <= 2)
    .slice(0, 20);
}

/**
 * Returns the most matched terms in the title, one keyword phrase or one sentence. Those of a sentence count less.
 * @param {Section & {terms: string[]}} result
 */
function countTermsTogether({ page, heading, keywords = '', text, terms }) {
  /** @param {string} passage */
  const count = (passage) => new Set(findTerms(passage).filter((term) => terms.includes(term))).size;
  const titles = [`${page} ${heading}`, ...keywords.split(/[,;]/)];
  return Math.max(...titles.map(count), ...text.split('. ').map((sentence) => 0.6 * count(sentence.slice(0, 300))));
}
