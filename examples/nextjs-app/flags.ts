import { getClient } from 'hoistflags/next';

export const options = { addr: process.env.HOIST_ADDR!, token: process.env.HOIST_TOKEN, application: 'shop' };
export const getFlags = () => getClient(options);
