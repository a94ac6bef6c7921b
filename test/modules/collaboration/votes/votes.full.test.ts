// Votes in the CLI.

import { environmentOf, json, muster } from '../../../interfaces/cli/terminal.js';
import { type World, world } from '../../../support/world.js';

let w: World;
beforeEach(async () => {
  w = await world({ settings: { MUSTER_ACTOR: 'dora@desk' } });
});
afterEach(() => w.close());

it('a person opens a vote, votes and sees the result in the CLI', async () => {
  const env = environmentOf(w);
  const { document: opened } = await json(['vote', 'open', 'Deploy on Friday?', '--voter', 'dora@desk'], env);
  expect(opened).toMatchObject({ question: 'Deploy on Friday?', voters: ['dora@desk'], opened_by: 'dora@desk' });
  expect((await muster(['vote', 'waiting'], env)).out).toContain(opened.id);
  const cast = await muster(['vote', 'cast', opened.id, 'no', '--reason', 'nobody is here on Saturday'], env);
  expect([cast.code, cast.err]).toEqual([0, '']);
  const shown = await muster(['vote', 'show', opened.id], env);
  expect(shown.out).toMatch(/rejected/);
  expect(shown.out).toMatch(/nobody is here on Saturday/);
  const again = await muster(['vote', 'cast', opened.id, 'yes'], env);
  expect([again.code, again.err]).toEqual([5, expect.stringContaining('has already cast a different ballot')]);
  expect((await muster(['vote', 'list'], env)).out).toContain('rejected');
});
