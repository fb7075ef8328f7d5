import { redirect } from 'next/navigation';
import { evaluate } from '../../evaluate.js';

export default async function Page() {
  await evaluate('page-redirect');
  redirect('/ok');
}
