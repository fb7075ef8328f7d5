// Builds the manual into bin/site with mdBook, and fails on a broken link or anchor: make docs.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path/posix';
import { buildSync } from 'esbuild';
import { parse } from 'node-html-parser';
import { findBrokenLinks, splitSections } from './html.mjs';
import { buildIndex } from './search.mjs';

const tools = 'tools/docs';
const work = 'bin/docs';
const site = 'bin/site';
const repository = 'https://github.com/hoistflags/hoist/blob/main/';
const renamed = { 'README.md': 'index.md', 'docs/README.md': 'contents.md' };

/** @param {string} file */
const read = (file) => fs.readFileSync(file, 'utf8');
/** @param {string} file a path in the repository */
const sitePath = (file) => renamed[file] ?? file.replace(/^docs\//, '').toLowerCase();
/** @param {string} folder */
const listPages = (folder) =>
  fs
    .readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md'))
    .map((name) => `${folder}/${name}`)
    .sort();

const rootPages = ['README.md', 'ARCHITECTURE.md', 'CHANGELOG.md', 'CONTRIBUTING.md', 'RELEASING.md', 'SECURITY.md'];
const pages = [...rootPages, ...listPages('docs')];
/** @type {string[]} */
const problems = [];

/**
 * Copies a page for mdBook. Links to files that are not part of the site lead to the repository.
 * @param {string} page
 */
function copyPage(page) {
  const text = read(page).replace(/```[^]*?```|`[^`\n]*`|\]\(([^)\s:#]+)(#[^)\s]*)?\)/g, (match, link, anchor = '') => {
    if (!link) return match;
    const file = path.join(path.dirname(page), link);
    if (!fs.existsSync(file)) problems.push(`${page}: broken link ${link}`);
    const inSite = pages.includes(file) || file.startsWith('docs/pictures/');
    return `](${inSite ? path.relative(path.dirname(sitePath(page)), sitePath(file)) : repository + file}${anchor})`;
  });
  const copy = `${work}/src/${sitePath(page)}`;
  fs.mkdirSync(path.dirname(copy), { recursive: true });
  fs.writeFileSync(copy, text.replaceAll('<img src="docs/', '<img src="'));
}

/** Returns mdBook's navigation. It follows docs/README.md: a heading is a part, and a row of a table is a group. */
function buildSummary() {
  const lines = ['- [Introduction](index.md)', '- [Contents](contents.md)'];
  /** @type {(page: string, label: string, indent: string) => void} */
  const add = (page, label, indent) => {
    lines.push(`${indent}- [${label.replace(/^(?!flagd)./, (first) => first.toUpperCase())}](${sitePath(page)})`);
    for (const child of pages.filter((other) => other.startsWith(page.replace(/\.md$/, '/')))) {
      add(child, read(child).match(/^# (?:.*: )?(.*)/m)[1], `${indent}  `);
    }
  };
  for (const line of read('docs/README.md').split('\n')) {
    const group = line.match(/^\| (.*?) \| \[/)?.[1];
    if (group) lines.push(`- [${group}]()`);
    if (line.startsWith('## ')) lines.push('', line.slice(1), '');
    for (const [, label, link] of line.matchAll(/\[(.*?)\]\((.*?)\)/g)) {
      const page = path.join('docs', link);
      if (pages.includes(page)) add(page, label, group ? '  ' : '');
    }
  }
  return `# Summary\n\n${lines.join('\n')}\n`;
}

fs.rmSync(work, { recursive: true, force: true });
pages.forEach(copyPage);
fs.writeFileSync(`${work}/src/SUMMARY.md`, buildSummary());
fs.cpSync('docs/pictures', `${work}/src/pictures`, { recursive: true });
fs.cpSync(`${tools}/node_modules/@mermaid-js/tiny/dist/mermaid.tiny.js`, `${work}/src/mermaid.js`);
for (const file of ['book.toml', 'site.css']) fs.cpSync(`${tools}/${file}`, `${work}/${file}`);
// Browsers load neither modules nor JSON from file: URLs, so the code and the index are classic scripts.
buildSync({ entryPoints: [`${tools}/site.mjs`], outfile: `${work}/site.js`, bundle: true, minify: true });
execFileSync(process.argv[2], ['build', work, '--dest-dir', path.resolve(site)], { stdio: 'inherit' });

const built = new Map();
for (const page of pages) {
  const url = sitePath(page).replace(/\.md$/, '.html');
  if (!fs.existsSync(`${site}/${url}`)) problems.push(`${page}: add it to docs/README.md`);
  else built.set(url, parse(read(`${site}/${url}`), { blockTextElements: { script: false } }).querySelector('main'));
}
problems.push(...findBrokenLinks(built, (url) => fs.existsSync(`${site}/${url}`)));

// Past behaviour must not answer a question about today's, so only the changelog's introduction is searchable.
const sections = [...built].flatMap(([url, main]) => splitSections(url, main).slice(0, url === 'changelog.html' ? 1 : undefined));
for (const [, page, anchor, keywords] of read(`${tools}/keywords.txt`).matchAll(/^([\w/-]+)(\S*): (.*)/gm)) {
  const section = sections.find(({ id }) => id === `${page}.html${anchor}`);
  if (section) section.keywords = keywords;
  else problems.push(`${tools}/keywords.txt: section ${page}${anchor} not found`);
}
const index = buildIndex(sections);
fs.writeFileSync(`${work}/index.json`, index);
fs.writeFileSync(`${site}/search-index.js`, `globalThis.searchIndex = ${JSON.stringify(index)};\n`);

if (problems.length > 0) {
  console.error(problems.join('\n'));
  process.exit(1);
}
console.log(`built ${built.size} pages; open ${site}/index.html`);
