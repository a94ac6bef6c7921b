/** Credentials for tests that need callers with several roles. A key is '<role>.<id>'. */
import type { Role } from '../../../src/core/access/contract.js';
import { Unauthenticated } from '../../../src/core/access/errors.js';
import type { Authenticator } from '../../../src/core/access/store.js';

export const authenticator: Authenticator = {
  async authenticate({ headers }) {
    const [, role, id] = /^Bearer (\w+)\.(\w+)$/.exec(String(headers.authorization)) ?? [];
    if (id === undefined) throw Unauthenticated('the key is unknown');
    return { kind: 'key', id, roles: [role as Role], ...(role === 'agent' && { agent: id }) };
  },
};

export const bearer = (key: string) => ({ authorization: `Bearer ${key}` });
