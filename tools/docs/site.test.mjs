// make docs runs these tests after the build.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { test } from 'node:test';
import { parse } from 'node-html-parser';
import { findBrokenLinks } from './html.mjs';
import { loadIndex, search } from './search.mjs';

test('findBrokenLinks reports missing pages, anchors and pictures', () => {
  const valid = '<a href="../b.html#here"></a><a href="../b.html"></a><a href="https://example.com"></a>';
  const broken = '<a href="b.html"></a><a href="../b.html#gone"></a><a href="#here"></a><img src="c.png">';
  const pages = new Map([
    ['guides/a.html', parse(valid + broken)],
    ['b.html', parse('<h1 id="here"></h1>')],
  ]);
  assert.deepEqual(
    findBrokenLinks(pages, (file) => pages.has(file)),
    ['b.html', '../b.html#gone', '#here', 'c.png'].map((link) => `guides/a.html: broken link ${link}`),
  );
});

// Any edit of the manual shifts the scores, so a few misses are tolerated.
test('search answers nine of ten questions in its first three results', (t) => {
  const index = loadIndex(fs.readFileSync('bin/docs/index.json', 'utf8'));
  const questions = fs.readFileSync('tools/docs/questions.txt', 'utf8').match(/^[^#\n].*/gm);
  const misses = questions.flatMap((line) => {
    const [question, pattern] = line.split(' => ');
    const found = search(index, question)
      .slice(0, 3)
      .map(({ id }) => id);
    return found.some((url) => new RegExp(pattern).test(url)) ? [] : `${question} => ${found.join(' ')}`;
  });
  for (const miss of misses) t.diagnostic(miss);
  assert.ok(misses.length <= questions.length / 10, `${misses.length} of ${questions.length} questions are not answered`);
});
