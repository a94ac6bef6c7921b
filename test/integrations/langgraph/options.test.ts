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

it('warns about options that have no effect', () => {
  const warn = jest.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  const graph = parallel({ idle: () => ({}) });
  graphCapability('typo', graph, { thraed: () => 'ann' } as object);
  graphCapability('named', graph, { config: { configurable: { thread_id: 'ann' } } });
  new MusterSaver(stage.client, { perTenants: true } as object);
  expect(warn.mock.calls.map(([text]) => text)).toEqual([
    expect.stringMatching(/graphCapability ignores unknown options: thraed.*, thread$/),
    expect.stringContaining("Graph 'named' ignores the thread_id"),
    expect.stringContaining('MusterSaver ignores unknown options: perTenants'),
  ]);
});
