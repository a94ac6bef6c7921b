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

it('refuses mistyped options, and warns about one that has no effect', () => {
  const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  const graph = parallel({ idle: () => ({}) });
  expect(() => graphCapability('typo', graph, { thraed: () => 'ann' } as object)).toThrow("did you mean 'thread'");
  graphCapability('named', graph, { config: { configurable: { thread_id: 'ann' } } });
  expect(() => new MusterSaver(stage.client, { perTenants: true } as object)).toThrow("did you mean 'perTenant'");
  expect(warn.mock.calls.map(([text]) => text)).toEqual([
    expect.stringContaining("Graph 'named' ignores the thread_id"),
  ]);
});
