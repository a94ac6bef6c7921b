import { systemClock } from '../../../../src/base/time/clock.js';
import { MemoryFeed } from '../../../../src/core/queue/events/memory-store.js';
import type { NewFeedEvent } from '../../../../src/core/queue/events/store.js';
import { testFeedStore } from './store.suite.js';

testFeedStore(async (length) => {
  let now = systemClock.now();
  const clock = { ...systemClock, now: () => now };
  const told: (readonly NewFeedEvent[])[] = [];
  let feed = new MemoryFeed(clock, length);
  return {
    feed: {
      append: (events) => {
        told.push(events);
        return feed.append(events);
      },
      read: (after, limit) => feed.read(after, limit),
      wait: (after, signal) => feed.wait(after, signal),
      place: (seen) => feed.place(seen),
      trim: (before, dryRun) => feed.trim(before, dryRun),
      close: () => feed.close(),
    },
    async rewind(seq) {
      const kept = told.flat().slice(0, seq);
      feed = new MemoryFeed(clock, length);
      await feed.append(kept);
      now += 5000;
    },
    close: () => feed.close(),
  };
});
