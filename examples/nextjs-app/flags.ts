import { getClient } from 'hoistflags/next';

export const options = {
  addr: process.env.HOIST_ADDR,
  token: process.env.HOIST_TOKEN,
  offlineFile: process.env.FLAGS_FILE,
  application: 'shop',
};
export const getFlags = () => getClient(options);
