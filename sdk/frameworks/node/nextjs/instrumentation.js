export async function register() {
  if (process.env.NEXT_RUNTIME === 'nodejs') {
    const { countHttpRequests } = await import('hoistflags/next');
    const { options } = await import('../cases.js');
    await countHttpRequests(options);
    (await import('node:fs')).writeFileSync(process.env.READY_FILE, ''); // Next.js listens before it calls register
  }
}

export async function onRequestError() {
  if (process.env.NEXT_RUNTIME === 'nodejs') (await import('hoistflags/next')).failRequest();
}
