// useLoad(): loads API data into a component and keeps it current.
import { useEffect, useRef, useState } from 'preact/hooks';
import { get, key, Problem } from './api.js';
import { onChange } from './live.js';

export interface Loaded<T> {
  /** The last successful response, kept while the API is unreachable. */
  readonly data?: T;
  /** The error of the latest request. */
  readonly problem?: Problem;
  readonly reload: () => void;
}

/**
 * The next request waits this multiple of the last one's duration, so a tab uses at most a fifth of the server's time.
 */
export const BACKOFF_FACTOR = 4;

/**
 * Reloads after each change, with at most one request in flight. Loads nothing if `path` is undefined. `read` replaces
 * the default single GET request.
 */
export function useLoad<T>(path: string | undefined, read: (path: string) => Promise<T> = get): Loaded<T> {
  const [answer, setAnswer] = useState<{ readonly path?: string; readonly data?: T; readonly problem?: Problem }>({});
  const again = useRef<() => void>(() => undefined);
  useEffect(() => {
    if (path === undefined) return;
    let isEnded = false;
    let isBusy = false;
    let isDue = false;
    let freeAt = 0;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const load = async (): Promise<void> => {
      clearTimeout(timer);
      if (isBusy) {
        isDue = true;
        return;
      }
      isBusy = true;
      isDue = false;
      const began = performance.now();
      const given = await read(path).then(
        (data) => ({ data }),
        (thrown) => ({ problem: thrown instanceof Problem ? thrown : new Problem(0, 'PAGE', String(thrown)) }),
      );
      freeAt = performance.now() + BACKOFF_FACTOR * (performance.now() - began);
      isBusy = false;
      if (isEnded) return;
      setAnswer((old) => ({ path, ...(old.path === path && 'problem' in given ? { data: old.data } : {}), ...given }));
      if (isDue) scheduleLoad();
    };
    const scheduleLoad = (): void => {
      clearTimeout(timer);
      timer = setTimeout(load, freeAt - performance.now());
    };
    again.current = () => void load();
    void load();
    const stop = onChange(scheduleLoad);
    return () => {
      isEnded = true;
      clearTimeout(timer);
      stop();
    };
  }, [path, key.value]);
  const { data, problem } = answer.path === path ? answer : {};
  return { data, problem, reload: () => again.current() };
}
