import { capability } from 'muster';

export function batchedInserts(insertMany: (rows: unknown[]) => Promise<void>, { size = 100, waitMs = 200 } = {}) {
  let waiting: { row: unknown; settle: (outcome: Promise<void>) => void }[] = [];
  let timer: NodeJS.Timeout | undefined;

  function flush() {
    clearTimeout(timer);
    const batch = waiting;
    waiting = [];
    const outcome = insertMany(batch.map(({ row }) => row));
    for (const { settle } of batch) settle(outcome);
  }

  return capability('insert').handle(
    (data, { id }) =>
      new Promise<void>((settle) => {
        waiting.push({ row: { id, data }, settle });
        if (waiting.length === size) flush();
        else if (waiting.length === 1) timer = setTimeout(flush, waitMs);
      }),
  );
}
