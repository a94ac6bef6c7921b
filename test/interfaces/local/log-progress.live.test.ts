/** @isolated It replaces the timers. */
import { logProgress } from '../../../src/interfaces/local/log-progress.js';

afterEach(() => jest.useRealTimers());

it('reports the elapsed time from three seconds on, until the work ends', async () => {
  jest.useFakeTimers();
  const said: string[] = [];
  const work = new Promise((resolve) => setTimeout(resolve, 14_000, 'done'));
  const saying = logProgress('RabbitMQ: starting', (line) => said.push(line), work);
  await jest.advanceTimersByTimeAsync(60_000);
  expect(await saying).toBe('done');
  expect(said).toEqual([3, 8, 13].map((seconds) => `RabbitMQ: starting, ${seconds} s so far`));
});

it('stops reporting after a failure', async () => {
  jest.useFakeTimers();
  const said: string[] = [];
  await expect(logProgress('x', (line) => said.push(line), Promise.reject(new Error('no')))).rejects.toThrow('no');
  await jest.advanceTimersByTimeAsync(60_000);
  expect(said).toEqual([]);
});
