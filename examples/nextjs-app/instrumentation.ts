export async function register() {
  if (process.env.NEXT_RUNTIME === 'nodejs') {
    const { countHttpRequests } = await import('hoistflags/next');
    const { options } = await import('./flags');
    await countHttpRequests(options);
  }
}

export async function onRequestError() {
  if (process.env.NEXT_RUNTIME === 'nodejs') (await import('hoistflags/next')).failRequest();
}
