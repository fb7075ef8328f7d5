import { Client } from 'hoistflags';
import { options } from './cases.js';

export const flags = await Client.open(options);
flags.countHttpRequests();
