// The names of tenants, on Redis.
import { type World, world } from '../../../support/world.js';
import { namesSuite } from './names.suite.js';

let w: World;
afterAll(() => w.close());

describe('on Redis', () =>
  namesSuite(async () => {
    w = await world();
    w.note('old', ['old', 'idle']);
    w.note('new', ['new']);
    return w.client;
  }, 1));
