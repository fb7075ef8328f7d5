import { getClient } from 'hoistflags/next';
import { options, user } from '../cases.js';

export const evaluate = async (name) => (await getClient(options)).boolean(name, false, user);
