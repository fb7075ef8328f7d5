import { startHoist } from '../../sdk/node/dist/test/hoist.js';

export const range = (length) => Array.from({ length }, (_, i) => i);
export const quantile = (numbers, q) => numbers.toSorted((a, b) => a - b)[Math.floor(numbers.length * q)];
export const median = (numbers) => quantile(numbers, 0.5);

export const COUNTRIES = ['DE', 'FR', 'ES', 'IT', 'NL'];

/** What makes a boolean flag of each kind. */
export const SHAPES = {
  static: { default: { variant: 'on' } },
  'five-rules': {
    rules: COUNTRIES.map((id) => ({ id, if: [{ attribute: 'country', operator: 'in', values: [id] }], then: { variant: 'on' } })),
  },
  split: {
    default: {
      split: {
        weights: [
          { variant: 'on', weight: 50_000 },
          { variant: 'off', weight: 50_000 },
        ],
      },
    },
  },
};

/** Runs a job against `hoist dev` with boolean flags, given as pairs of key and shape. */
export async function withHoist(shapes, job, segments = []) {
  const variants = [
    { key: 'on', value: true },
    { key: 'off', value: false },
  ];
  const flags = shapes.map(([key, shape]) => ({
    key,
    type: 'boolean',
    enabled: true,
    variants,
    off: 'off',
    default: { variant: 'off' },
    ...shape,
  }));
  const stops = [];
  try {
    await job(await startHoist({ after: (stop) => stops.push(stop) }, { flags, segments }));
  } finally {
    for (const stop of stops) await stop();
  }
}
