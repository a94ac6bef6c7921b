// The names of tenants, in memory.
import { type Client, connect } from '../../../../src/index.js';
import { caseCount } from '../../../support/seeds.js';
import { namesSuite } from './names.suite.js';

let client: Client;
afterAll(() => client.close());

describe('in memory', () =>
  namesSuite(async () => {
    client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    return client;
  }, caseCount(12)));
