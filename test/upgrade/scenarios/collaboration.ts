// Sessions, threads and votes.
import { ENDS_IN_DOWNTIME_MS, MONTH_MS, type Scenario } from './scenario.js';

const evidence = [{ source: 'database', query: 'explain', result: 'sequential scan' }];

const sessions: Scenario[] = [
  {
    name: 'an open session with findings, an answered question and a proposed action',
    async arrange(s) {
      const session = await (await s.connectAs('ann')).sessions.start('slow', { context: { service: 'checkout' } });
      await session.claim('latency by route');
      await session.post({ category: 'observation', content: 'slow', confidence: 0.9, answers: 'latency by route' });
      s.notes.hypothesis = await session.post({ category: 'hypothesis', content: 'no index', confidence: 0.5 });
      await session.update((context) => ({ ...context, suspect: 'database' }));
      s.notes.action = (await session.propose({ type: 'modify', target: 'database' })).id;
    },
    async check(s) {
      const session = await (await s.connectAs('bob')).sessions.join('slow');
      expect(await session.claim('Latency by route')).toBe(false);
      await session.validate(s.notes.hypothesis!, { holds: true, content: 'confirmed', confidence: 1, evidence });
      expect((await session.findings()).findings).toMatchObject([
        { id: '1', content: 'slow' },
        { id: '2', content: 'no index', status: 'validated' },
        { id: '3', content: 'confirmed' },
      ]);
      await session.approve(s.notes.action!);
      expect(await session.finish(s.notes.action!, { result: 'created' })).toMatchObject({ status: 'completed' });
      await session.complete({ outcome: 'added an index' });
      expect(await session.read()).toMatchObject({
        state: 'completed',
        started_by: 'ann',
        context: { service: 'checkout', suspect: 'database' },
      });
    },
  },
  {
    name: 'a completed session',
    async arrange(s) {
      const session = await s.client.sessions.start('outage');
      const finding = await session.post({ category: 'conclusion', content: 'disk full', confidence: 1, evidence });
      await session.complete({ outcome: 'added a disk', right: [finding] });
    },
    async check({ client: { sessions } }) {
      expect(await sessions.get('outage')).toMatchObject({ state: 'completed', outcome: 'added a disk' });
      expect((await sessions.at('outage').findings()).findings).toMatchObject([{ content: 'disk full', evidence }]);
      expect((await sessions.list()).map(({ id }) => id)).toContain('outage');
    },
  },
];

const threads: Scenario[] = [
  {
    name: 'an open thread with a read and an unread message',
    async arrange(s) {
      const [planner, reviewer] = [await s.connectAs('planner'), await s.connectAs('reviewer')];
      const thread = await planner.threads.open('Release 42', { with: ['reviewer'], ticket: 'OPS-42' });
      s.notes.thread = thread.id;
      await reviewer.threads.read((await thread.send('Hello')).id);
      await thread.send('Ready?', { to: 'reviewer', metadata: { pr: 42 }, idempotencyKey: 'ready' });
    },
    async check(s) {
      const [planner, reviewer] = [await s.connectAs('planner'), await s.connectAs('reviewer')];
      const unread = await reviewer.threads.unread();
      expect(unread).toMatchObject([{ from: 'planner', text: 'Ready?', metadata: { pr: 42 } }]);
      await unread[0]!.reply('Yes');
      const [thread] = await planner.threads.list({ ticket: 'OPS-42', status: 'open' });
      expect(thread).toMatchObject({ id: s.notes.thread, subject: 'Release 42' });
      await thread!.send('Ready?', { to: 'reviewer', metadata: { pr: 42 }, idempotencyKey: 'ready' });
      expect(await thread!.messages()).toMatchObject([
        { text: 'Hello', read_by: [{ by: 'reviewer' }] },
        { text: 'Ready?' },
        { text: 'Yes', from: 'reviewer' },
      ]);
    },
  },
  {
    name: 'a closed thread',
    async arrange(s) {
      const thread = await s.client.threads.open('Release 41');
      s.notes.thread = thread.id;
      await thread.send('Shipped');
      await thread.close();
    },
    async check(s) {
      const thread = (await s.client.threads.get(s.notes.thread!))!;
      expect(thread.status).toBe('closed');
      expect(await thread.messages()).toMatchObject([{ text: 'Shipped' }]);
      await expect(thread.send('One more thing')).rejects.toMatchObject({ code: 'THREAD_CLOSED' });
    },
  },
];

const votes: Scenario[] = [
  {
    name: 'an open vote with one ballot',
    async arrange(s) {
      const options = { voters: ['ann', 'bob', 'cy'], timeoutMs: MONTH_MS };
      s.notes.vote = (await s.client.votes.open('Deploy on Friday?', options)).id;
      await (await s.connectAs('ann')).votes.cast(s.notes.vote, { choice: 'yes', reason: 'the tests pass' });
    },
    async check(s) {
      const [ann, cy, id] = [await s.connectAs('ann'), await s.connectAs('cy'), s.notes.vote!];
      await expect(ann.votes.cast(id, { choice: 'no' })).rejects.toMatchObject({ code: 'BALLOT_CAST' });
      expect(await cy.votes.waiting()).toMatchObject([{ id }]);
      await cy.votes.cast(id, { choice: 'yes' });
      expect(await s.client.votes.result(id)).toMatchObject({
        decision: 'approved',
        silent: 1,
        ballots: [{ voter: 'ann', reason: 'the tests pass' }, { voter: 'cy' }],
      });
    },
  },
  {
    name: 'a vote that expired during the downtime',
    async arrange(s) {
      s.notes.vote = (await s.client.votes.open('Rename it?', { voters: ['eve'], timeoutMs: ENDS_IN_DOWNTIME_MS })).id;
    },
    async check(s) {
      expect(await s.client.votes.result(s.notes.vote!, { timeoutMs: 30_000 })).toMatchObject({ decision: 'expired' });
    },
  },
  {
    name: 'a decided vote',
    async arrange(s) {
      s.notes.vote = (await s.client.votes.open('Drop the table?', { voters: ['ann'] })).id;
      await (await s.connectAs('ann')).votes.cast(s.notes.vote, { choice: 'no' });
    },
    async check(s) {
      expect(await s.client.votes.get(s.notes.vote!)).toMatchObject({ decision: 'rejected', yes: 0, no: 1 });
    },
  },
];

export const collaboration = [...sessions, ...threads, ...votes];
