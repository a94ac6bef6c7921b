// The number of quorum queues in docs/operations/deployment.md matches the topology.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Topology } from '../../src/base/bus/port.js';
import {
  baseTopology,
  capabilityTopology,
  feedTopology,
  inboxTopology,
  ladderTopology,
  pushedRequestsTopology,
} from '../../src/base/bus/topology.js';

const page = readFileSync(join(__dirname, '../../docs/operations/deployment.md'), 'utf8');
const quorum = (...topologies: Topology[]): number =>
  topologies.flatMap(({ queues }) => queues).filter(({ kind }) => kind === 'quorum').length;
const fixed = quorum(
  baseTopology('muster'),
  ladderTopology('muster'),
  feedTopology('muster'),
  pushedRequestsTopology('muster'),
);

it('the queues that every installation has are counted', () => {
  expect(page).toContain(`| Quorum queues | ${fixed} | ${quorum(capabilityTopology('muster', 'build'))} | 1 |`);
});

it('the table adds up', () => {
  const number = (text: string | undefined): number => Number(text?.trim().replace(',', ''));
  const [head, rule, ...rows] = page
    .split('\n')
    .filter((line) => line.startsWith('|'))
    .slice(
      page
        .split('\n')
        .filter((line) => line.startsWith('|'))
        .findIndex((line) => line.includes('Quorum queues (')),
    );
  expect(rule).toMatch(/^\|---/);
  const capabilities = Number(/Quorum queues \((\d+) capabilities\)/.exec(head!)![1]);
  const perAgent = quorum(inboxTopology('muster', 'ann'));
  const rest = fixed + capabilities * quorum(capabilityTopology('muster', 'build'));
  const seen = rows.slice(0, 5).map((row) => row.split('|'));
  expect(seen.map((cells) => number(cells[5]))).toEqual(seen.map((cells) => rest + perAgent * number(cells[1])));
});
