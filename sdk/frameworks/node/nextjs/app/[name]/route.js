import { once } from 'node:events';
import { STATUSES, streamLines, waitAtGate } from '../../../cases.js';
import { evaluate } from '../../evaluate.js';

export async function GET(request, { params }) {
  const { name } = await params;
  await evaluate(name);
  if (name === 'exception') throw new Error('a bug');
  if (name === 'caller-timeout') await Promise.all([once(request.signal, 'abort'), waitAtGate(name)]);
  if (name === 'redirect') return Response.redirect(new URL('/ok', request.url));
  return new Response(name.startsWith('stream') ? ReadableStream.from(streamLines(name)) : name, { status: STATUSES[name] ?? 200 });
}
