// What workflows store besides plain results: typed values, decisions, inboxes, streams, logs and blobs.
import { inspect } from 'node:util';
import { z } from 'zod';
import { BLOB_THRESHOLD, type Scenario } from './scenario.js';

const LARGE = 'x'.repeat(BLOB_THRESHOLD);
const CHAT = { workflow: 'flow', key: 'ann' };

export const workflowData: Scenario[] = [
  {
    name: 'a workflow with a Map, a Set, a BigInt and a decision in its history',
    async workflow(flow, { effect }) {
      const values = await flow.step('values', () => new Map([[effect('values'), new Set([7n])]]));
      const decision = await flow.decision('review', { schema: z.object({ channel: z.string() }) });
      await flow.approval('continue');
      return [inspect(values), decision];
    },
    async arrange(s) {
      await s.start('flow');
      await s.untilAsking();
      await s.client.approve(s.id, { data: { channel: 'beta' } });
      await s.untilStep('review');
      await s.untilStatus('suspended');
    },
    async check(s) {
      // Release 0.7.0 records that the task has asked before, so its decision must name the question.
      await s.client.approve(s.id, s.isBefore07 ? {} : { key: 'continue' });
      const decision = expect.objectContaining({ approved: true, by: 'recorder', data: { channel: 'beta' } });
      await s.completes(["Map(1) { 'values done' => Set(1) { 7n } }", decision], []);
    },
  },
  {
    name: 'a conversation with one received and one unread message',
    async workflow(flow, { effect }) {
      const inbox = flow.inbox('said');
      for (const n of [1, 2, 3]) {
        const text = await inbox.receive();
        await flow.step(`reply ${n}`, () => effect(String(text)));
      }
      return 'ended';
    },
    async arrange(s) {
      s.notes.id = await s.client.workflows.postOrStart({ ...CHAT, input: s.job('chat') }, 'said', 'one');
      await s.untilStep('reply 1');
      await s.untilStatus('suspended');
    },
    whileDown: (s) => s.client.workflows.post(s.id, 'said', 'two', { idempotencyKey: 'two' }),
    async check(s) {
      await s.client.workflows.post(s.id, 'said', 'two', { idempotencyKey: 'two' });
      expect(await s.client.workflows.postOrStart({ ...CHAT, input: s.job('chat') }, 'said', 'three')).toBe(s.id);
      await s.completes('ended', ['two', 'three']);
    },
  },
  {
    name: 'a stream and a log of a workflow that was killed in a step',
    async workflow(flow, { hangs }) {
      const { emit, log } = flow.context;
      log.info('began', { page: 1 });
      await emit('a');
      await flow.step('finished', () => emit('b'));
      await flow.step('killed', async () => {
        await emit('c');
        await hangs('killed');
        await emit('d');
      });
      log.info('ended');
      return 'written';
    },
    async arrange(s) {
      await s.start('flow');
      for await (const entry of s.client.stream(s.id)) {
        if (entry.type === 'chunk' && entry.data === 'c') break;
        // The cursor of 566a41e1 is a time in base 36. In decimal, it moves with the other times of the recording.
        s.notes.cursor = String(Number.parseInt(entry.cursor, 36));
      }
      for await (const _ of s.client.logs(s.id, { follow: true })) break;
      await s.untilEffect('killed');
    },
    async check(s) {
      await s.completes('written', ['killed']);
      expect(await s.chunks()).toEqual(['a', 'b', 'c', 'd']);
      expect(await s.chunks({ after: Number(s.notes.cursor).toString(36) })).toEqual(['c', 'd']);
      const lines = [];
      for await (const line of s.client.logs(s.id, { follow: true })) lines.push(line);
      expect(lines).toMatchObject([{ message: 'began', fields: { page: 1 } }, { message: 'ended' }]);
    },
  },
  {
    name: 'a step result, a task result and an artifact in the blob store',
    handler: async () => `task ${LARGE}`,
    async workflow(flow, { effect, job }) {
      const results = [
        await flow.step('large', () => `${effect('step')} ${LARGE}`),
        await flow.task('child', 'handler', job('child')),
      ];
      await flow.step('file', () => flow.context.artifact('rows.csv', '1,2\n', { type: 'text/csv' }));
      await flow.approval('continue');
      return results;
    },
    async arrange(s) {
      await s.start('flow');
      await s.untilAsking();
      await s.untilStatus('suspended');
      s.notes.child = await s.untilJob('child', 'completed');
    },
    async check(s) {
      expect(await s.client.tasks({ parent: s.id })).toMatchObject([{ result_blob: { size: LARGE.length + 7 } }]);
      expect(await s.result(s.notes.child)).toBe(`task ${LARGE}`);
      const files = await s.client.artifacts.list(s.id);
      expect(files).toMatchObject([{ name: 'rows.csv', type: 'text/csv' }]);
      expect(String(await s.client.artifacts.bytes(files[0]!))).toBe('1,2\n');
      await s.client.approve(s.id);
      await s.completes([`step done ${LARGE}`, `task ${LARGE}`], []);
    },
  },
];
