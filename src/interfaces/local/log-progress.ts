/** Logs every few seconds how long some work has taken so far, for work that has no output of its own. */

const FIRST_MS = 3_000;
const NEXT_MS = 5_000;

/**
 * Logs nothing if the work ends within three seconds. `what`: the beginning of the line, such as 'RabbitMQ: starting'.
 * `detail` returns its end.
 */
export async function logProgress<T>(
  what: string,
  log: (line: string) => void,
  work: Promise<T>,
  detail = (): string => '',
): Promise<T> {
  const startedAt = performance.now();
  const logNext = (): void => {
    log(`${what}, ${Math.round((performance.now() - startedAt) / 1000)} s so far${detail()}`);
    timer = setTimeout(logNext, NEXT_MS);
  };
  let timer = setTimeout(logNext, FIRST_MS);
  try {
    return await work;
  } finally {
    clearTimeout(timer);
  }
}
