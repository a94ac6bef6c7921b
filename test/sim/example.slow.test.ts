import { capability } from 'muster';
import { simulate } from 'muster/testing';

// The first attempt fails.
const fetchPage = capability('fetch-page').handle((_input, context) => {
  if (context.attempt === 1) throw new Error('the site is slow');
  return 'the page';
});

it('completes the task despite a killed agent and a broker outage', async () => {
  const report = await simulate({
    seed: 1,
    agents: [{ id: 'fetcher', offers: () => [fetchPage] }],
    operations: [
      {
        id: 'fetch',
        at: 500,
        client: 1,
        text: 'fetch a page',
        perform: async (client) => [(await client.submit('fetch-page')).id],
      },
    ],
    faults: [
      { at: 520, do: 'kill', who: 'agent-1', ms: 2000 },
      { at: 600, do: 'broker_away', who: '', ms: 3000 },
    ],
  });
  expect(report.violations).toEqual([]);
  expect(report.history.entries).toContainEqual(expect.objectContaining({ what: 'told', status: 'completed' }));
});
