// The filters and rows of the Work screen, without a browser.

import type { Task } from '../../../src/core/tasks/contract.js';
import { programs } from '../../../src/interfaces/dashboard/programs.js';
import { apiQuery, inList, queryOf, viewOf, viewOfSearch } from '../../../src/interfaces/dashboard/work/filters.js';
import { costOf, lastAttemptOf, shortId } from '../../../src/interfaces/dashboard/work/rows.js';

const read = (query: string) => viewOf(new URLSearchParams(query));

it.each([
  ['', ''],
  ['capability=greet&state=ready', '?list=tasks&capability=greet&state=ready'],
  ['run=r', '?list=tasks&run=r'],
  ['label=a&label=b', '?list=executions&label=a&label=b'],
  ['list=workflows&type=ship&agent=ann', '?list=workflows&type=ship'],
])('reads the link ?%s', (link, current) => {
  expect(queryOf(read(link))).toBe(current);
  expect(read(current)).toEqual(read(link));
});

it('searches executions, unless a filter applies only to tasks', () => {
  expect(queryOf(viewOfSearch('boom state:failed'))).toBe('?list=executions&state=failed&text=boom');
  expect(queryOf(viewOfSearch('state:ready'))).toBe('?list=tasks&state=ready');
  expect(queryOf(viewOfSearch('state:failed agent:ann'))).toBe('?list=tasks&state=dead&agent=ann');
});

it('keeps the filters that apply to another list', () => {
  const ofTasks = read('list=tasks&state=dead&state=ready&agent=ann&text=x');
  expect(queryOf(inList('executions', ofTasks))).toBe('?list=executions&state=failed&text=x');
});

it('searches for the states that it shows as queued', () => {
  const query = new URLSearchParams(queryOf(viewOfSearch('state:queued')));
  expect(String(apiQuery(query, 0))).toBe('list=tasks&state=ready&state=dispatched');
});

it('converts ages to times', () => {
  const query = apiQuery(new URLSearchParams('since=1m&until=never&text=1m'), 120_000);
  expect(Object.fromEntries(query)).toEqual({ since: '1970-01-01T00:01:00.000Z', until: 'never', text: '1m' });
});

it('does not count the time that a task waits as part of its attempt', () => {
  const span = (task: Partial<Task>) => lastAttemptOf({ ready_at: '1', started_at: '2', ...task } as Task);
  expect(span({ status: 'running' })).toEqual({ from: '2' });
  expect(span({ status: 'dead', finished_at: '3' })).toEqual({ from: '2', to: '3' });
  for (const status of ['ready', 'retrying', 'suspended'] as const) expect(span({ status })).toBeUndefined();
  expect(span({ status: 'dead', suspended_at: '3', finished_at: '9' })).toBeUndefined();
  expect(span({ status: 'cancelled', finished_at: '9' })).toBeUndefined();
});

it('shortens costs and digests', () => {
  const costs = [{}, { usd: 1.5, tokens: 9 }, { usd: 0.001234 }, { tokens: 1200 }] as Record<string, number>[];
  expect(costs.map(costOf)).toEqual(['', '$1.50', '$0.00123', '1,200 tokens']);
  expect(shortId(`key-${'ab'.repeat(20)}.first`)).toBe('key-abababab….first');
});

it('adds the key to the curl example if the API requires one', () => {
  const { 'With curl': curl } = programs({ origin: 'http://x', needsKey: true }, 'mill', {});
  expect(curl).toContain('curl -H "authorization: Bearer $KEY" http://x/api/v1/tasks');
});
