import { evaluate } from '../../evaluate.js';

export default async function Page() {
  await evaluate('page-streamed-exception');
  throw new Error('a bug');
}
