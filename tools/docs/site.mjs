// Adds the search field and the diagrams to each page. mdBook defines path_to_root.
/* global document, path_to_root */
import { findTerms, loadIndex, search } from './search.mjs';

/** @type {(tag: string, properties: object, ...children: (Node | string)[]) => any} */
function createElement(tag, properties, ...children) {
  const element = Object.assign(document.createElement(tag), properties);
  element.append(...children);
  return element;
}

/** @param {string} file */
function loadScript(file) {
  return new Promise((onload, onerror) => document.head.append(createElement('script', { src: path_to_root + file, onload, onerror })));
}

/**
 * Returns the passage that has the most of the terms, with those words marked.
 * @param {string} text
 * @param {string[]} terms
 */
function renderExcerpt(text, terms) {
  const length = 36;
  const words = text.trim().split(' ');
  const matches = words.map((word) => findTerms(word).find((term) => terms.includes(term)));
  const counts = words.map((_, i) => new Set(matches.slice(i, i + length - 8).filter(Boolean)).size);
  const start = counts.indexOf(Math.max(...counts));
  const passage = words.slice(start, start + length).flatMap((word, i) => [matches[start + i] ? createElement('b', {}, word) : word, ' ']);
  return createElement('p', {}, start > 0 ? '… ' : '', ...passage, start + length < words.length ? '…' : '');
}

/** @param {ReturnType<typeof search>[number]} result */
function renderResult({ id, page, heading, text, terms }) {
  const link = createElement('a', { href: path_to_root + id }, page === heading ? page : `${page} › ${heading}`);
  return createElement('li', {}, link, renderExcerpt(text, terms));
}

function addSearch() {
  const field = createElement('input', { type: 'search', placeholder: 'Search the manual', ariaLabel: 'Search the manual' });
  const status = createElement('p', { role: 'status' });
  const list = createElement('ol', {});
  const panel = createElement('div', { id: 'search-results', hidden: true }, status, list);
  const box = createElement('div', { id: 'search-box', role: 'search' }, field, panel);
  document.querySelector('.menu-title').after(box);

  let loading;
  async function showResults() {
    panel.hidden = field.value.trim() === '';
    status.textContent = 'Searching…';
    loading ??= loadScript('search-index.js').then(() => loadIndex(globalThis.searchIndex));
    try {
      list.replaceChildren(...search(await loading, field.value).map(renderResult));
      status.textContent = list.children.length > 0 ? '' : 'No results. Try other words.';
      panel.scrollTop = 0;
    } catch (error) {
      status.textContent = 'The search index could not be loaded. Reload the page.';
      throw error;
    }
  }
  field.addEventListener('focus', showResults);
  field.addEventListener('input', showResults);
  box.addEventListener('keydown', (event) => {
    event.stopPropagation(); // mdBook turns the page on arrow keys
    if (event.key === 'Escape') panel.hidden = true;
    const step = { ArrowDown: 1, ArrowUp: -1, Enter: event.target === field ? 1 : 0 }[event.key];
    if (!step) return;
    event.preventDefault();
    const stops = [field, ...list.querySelectorAll('a')];
    stops[stops.indexOf(event.target) + step]?.focus();
  });
  document.addEventListener('click', ({ target }) => {
    if (!box.contains(target) || target.closest('a')) panel.hidden = true;
  });
  document.addEventListener('keydown', (event) => {
    if (event.key !== '/') return;
    event.preventDefault();
    field.focus();
  });
}

async function drawDiagrams() {
  const blocks = document.querySelectorAll('code.language-mermaid');
  if (blocks.length === 0) return;
  await loadScript('mermaid.js');
  for (const block of blocks) block.parentElement.replaceWith(createElement('div', { className: 'mermaid' }, block.textContent));
  globalThis.mermaid.initialize({ startOnLoad: false, theme: 'neutral' });
  await globalThis.mermaid.run();
}

/** Lets the title of a group in the navigation unfold the group, as its small arrow does. */
function unfoldGroupsOnClick() {
  for (const title of document.querySelectorAll('.chapter-link-wrapper > span')) {
    title.addEventListener('click', () => title.closest('li').classList.toggle('expanded'));
  }
}

addSearch();
unfoldGroupsOnClick();
drawDiagrams();
