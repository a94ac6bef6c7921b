/**
 * Options of `muster/langgraph` that have no effect are reported.
 *
 * @isolated A process prints each warning once.
 */
import { graphCapability, MusterSaver } from '../../../src/integrations/langgraph/index.js';
import { parallel, Stage } from './stage.js';

let stage: Stage;
beforeAll(async () => {
  stage = await Stage.open();
});
afterAll(() => stage.close());

it('refuses mistyped options, and one that would have no effect', () => {
  const graph = parallel({ idle: () => ({}) });
  expect(() => graphCapability('typo', graph, { thraed: () => 'ann' } as object)).toThrow("did you mean 'thread'");
  const config = { configurable: { thread_id: 'ann' } };
  expect(() => graphCapability('named', graph, { config })).toThrow("with the option 'thread'");
  expect(() => new MusterSaver(stage.client, { perTenants: true } as object)).toThrow("did you mean 'perTenant'");
});
