// Connects the words of readers with the terms of the manual.

export const stopWords = new Set(
  `a about also am an and any are as at be been but by can could did do does for from get gets got had happen happens has have hoist how i if
  in into is it its just me much my now of on or our please right s says should so some still that the their them then there these they this
  to us use using via want was way we were what when where whether which while why will with would you your`.split(/\s+/),
);

/** @type {[RegExp, string][]} Spellings that count as one word, in pages and in questions. */
export const phrases = [
  [/\bcan['’]t\b|\bcannot\b|\b\w+n['’]t\b/g, 'not'],
  [/\broll(s|ed|ing)? (it |them )?back\b/g, 'rollback'],
  [/\broll(s|ed|ing)? (it |them )?out\b/g, 'rollout'],
  [/\bback(s|ed|ing)? (it )?up\b/g, 'backup'],
  [/\bset(ting)? up\b/g, 'setup'],
  [/\bsingle sign.on\b/g, 'sso'],
  [/\b(sign|log)(s|ed|ged|ing|ging)?[ -]in\b/g, 'login'],
  [/\bfeature flag/g, 'flag'],
  [/\ba\/b\b/g, 'ab'],
  [/\B\.net\b|\bc#/g, 'dotnet'],
  [/\bnext\.js\b/g, 'nextjs'],
  [/\bnode\.?js\b/g, 'node'],
];

/** A word of a question also finds the other words of its group, with a lower score. */
export const synonyms = [
  'rollout canary gradual ramp',
  'revert undo rollback',
  'experiment ab',
  'sso oidc openid',
  'kubernetes k8s helm',
  'go golang',
  'node javascript typescript',
  'browser frontend',
  'mobile android ios',
  'down outage unreachable unavailable',
  'lost dead died gone forgot',
  'stuck stalled waits',
  'leaked compromised stolen revoke',
  'remove delete cleanup clean',
  'stale unused obsolete',
  'import migrate',
  'notification notify webhook remind',
  'role permission rbac',
  'approval review',
  'percentage percent split',
  'user customer visitor',
  'memory ram oom',
  'sizing hardware capacity',
  'benchmarks performance latency fast',
  'tls https ssl certificate cert',
  'git gitops',
  'ci pipeline',
  'install deploy setup',
  'license licence price',
  'application app service',
  'production prod',
  'database postgres postgresql db',
  'freeze frozen unfreeze',
  'incident emergency',
  'rejected denied fails',
  'bad broken wrong',
  'arrive reach receive delivery',
  'confirm verify check',
  'rotate renew',
  'edge relay',
  'monitoring alerts dashboard',
  'server node machine',
  'difference versus vs',
  'two 2',
  'three 3',
];
