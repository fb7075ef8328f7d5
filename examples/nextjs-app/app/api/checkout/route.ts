import { getFlags } from '@/flags';

export async function GET() {
  const flags = await getFlags();
  const checkout = flags.boolean('new-checkout', false, { targetingKey: 'user-7' }) ? 'new checkout' : 'old checkout';
  return new Response(checkout, { headers: { 'Cache-Control': 'private, no-store' } });
}
