import { evaluate } from '../../evaluate.js';

export default async function Page() {
  await evaluate('page-exception');
  throw new Error('a bug');
}
