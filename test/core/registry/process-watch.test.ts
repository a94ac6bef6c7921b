// Distinguishes dead processes from reconnecting ones by observing a channel over time.
import {
  GONE_AFTER_MS,
  NEVER_SEEN_GONE_AFTER_MS,
  ProcessWatch,
  VANISHED_AFTER_MS,
} from '../../../src/core/registry/process-watch.js';

const look = (links: ProcessWatch, atMs: number, subscribers: number, lease = '100') =>
  links.poll([{ instance: 'ann-aaaaaa', subscribers, lease }], atMs).has('ann-aaaaaa');

describe('links', () => {
  it('needs two sufficiently spaced checks to declare a process gone', () => {
    const links = new ProcessWatch();
    expect(look(links, 0, 1)).toBe(false);
    expect(look(links, 5000, 0)).toBe(false);
    expect(look(links, 5000 + GONE_AFTER_MS - 1, 0)).toBe(false);
    expect(look(links, 5000 + GONE_AFTER_MS, 0)).toBe(true);
  });

  it('reports when the second check is due for processes seen before', () => {
    const links = new ProcessWatch();
    look(links, 0, 1);
    expect(links.provenInMs(0)).toBeUndefined();
    look(links, 5000, 0);
    expect(links.provenInMs(5100)).toBe(GONE_AFTER_MS - 100);
    look(links, 5200, 1);
    expect(links.provenInMs(5200)).toBeUndefined();
    const strange = new ProcessWatch();
    look(strange, 0, 0);
    expect(strange.provenInMs(0)).toBeUndefined();
  });

  it('resets when the process returns or its lease is renewed', () => {
    const links = new ProcessWatch();
    look(links, 0, 1);
    look(links, 100, 0);
    look(links, 500, 1);
    expect(look(links, 900, 0)).toBe(false);
    expect(look(links, 1700, 0, '200')).toBe(false);
    expect(look(links, 2300, 0, '200')).toBe(false);
    expect(look(links, 2400, 0, '200')).toBe(true);
  });

  it('waits longer for a process it has never seen, which may be starting', () => {
    const links = new ProcessWatch();
    look(links, 0, 0);
    expect(look(links, NEVER_SEEN_GONE_AFTER_MS - 1, 0)).toBe(false);
    expect(look(links, NEVER_SEEN_GONE_AFTER_MS, 0)).toBe(true);
  });

  it('waits longer for all processes after its own link was lost', () => {
    const links = new ProcessWatch();
    look(links, 0, 1);
    look(links, 1000, 0);
    links.reset();
    expect(look(links, 2000, 0)).toBe(false);
    expect(look(links, 2000 + GONE_AFTER_MS, 0)).toBe(false);
  });

  it('keeps no state for a removed instance', () => {
    const links = new ProcessWatch();
    look(links, 0, 1);
    look(links, 1000, 0);
    links.poll([], 1500);
    expect(look(links, 2000, 0)).toBe(false);
  });

  it('reports an instance without a record once, unless it returns', () => {
    const links = new ProcessWatch();
    const ann = { instance: 'ann-aaaaaa', subscribers: 1, lease: '100' };
    const ben = { instance: 'ben-aaaaaa', subscribers: 1, lease: '100' };
    links.poll([ann, ben], 0);
    links.reset();
    links.poll([], 1000);
    expect(links.takeVanished(1000 + VANISHED_AFTER_MS - 1)).toEqual([]);
    links.poll([ben], 2000);
    expect(links.takeVanished(1000 + VANISHED_AFTER_MS)).toEqual(['ann-aaaaaa']);
    expect(links.takeVanished(60_000)).toEqual([]);
  });
});
