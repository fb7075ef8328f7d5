// Reads the pages that mdBook has built.
import path from 'node:path/posix';

/** @typedef {import('node-html-parser').HTMLElement} Element */

/**
 * Returns a message for each link or picture whose file or anchor is not in the site. It does not check other sites.
 * @param {Map<string, Element>} pages by their path in the site
 * @param {(file: string) => boolean} exists
 * @returns {string[]}
 */
export function findBrokenLinks(pages, exists) {
  const anchors = new Set([...pages].flatMap(([url, main]) => main.querySelectorAll('[id]').map(({ id }) => `${url}#${id}`)));
  const problems = [];
  for (const [url, main] of pages) {
    for (const element of main.querySelectorAll('a[href], img')) {
      const link = element.getAttribute('href') ?? element.getAttribute('src');
      if (/^\w+:/.test(link)) continue;
      const [file, anchor] = decodeURI(link).split('#');
      const target = file ? path.join(path.dirname(url), file) : url;
      if (anchor ? !anchors.has(`${target}#${anchor}`) : !exists(target)) problems.push(`${url}: broken link ${link}`);
    }
  }
  return problems;
}

/**
 * Divides a page at its headings.
 * @param {string} url
 * @param {Element} main
 * @returns {import('./search.mjs').Section[]}
 */
export function splitSections(url, main) {
  const page = main.querySelector('h1').text;
  const sections = [];
  for (const element of main.children) {
    if (/^H\d$/.test(element.tagName)) {
      sections.push({ id: element.tagName === 'H1' ? url : `${url}#${element.id}`, page, heading: element.text, text: '' });
    } else if (!element.querySelector('.language-mermaid')) {
      sections.at(-1).text += `${element.structuredText.replace(/\s+/g, ' ')} `;
    }
  }
  return sections;
}
