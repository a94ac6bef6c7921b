// Loads the execution that contains a task or run, and keeps it current.
import { useEffect, useMemo, useRef } from 'preact/hooks';
import type { Execution } from '../../../modules/views/executions/contract.js';
import { get } from '../api.js';
import { BACKOFF_FACTOR, type Loaded, useLoad } from '../load.js';
import { saved } from '../saved.js';
import { type Tree, treeOf } from './tree.js';

const POLL_MS = 1000;

export interface LoadedExecution {
  readonly execution: Execution;
  readonly tree: Tree;
}

export function useExecution(id: string): Loaded<LoadedExecution> {
  // Any id of a tree gives the same execution, so selecting another of its nodes loads nothing.
  const source = useRef<{ readonly id: string; readonly loaded?: LoadedExecution | undefined }>({ id });
  const { loaded: last } = source.current;
  const isInside = last !== undefined && (last.execution.root === id || last.tree.byId.has(id));
  const sourceId = saved?.run ?? (isInside ? source.current.id : id);
  const tookMs = useRef(0);
  const { data, problem, reload } = useLoad(`/api/v1/tasks/${encodeURIComponent(sourceId)}/execution`, (path) => {
    const began = performance.now();
    return get<Execution>(path).finally(() => {
      tookMs.current = performance.now() - began;
    });
  });
  const loaded = useMemo(() => data && { execution: data, tree: treeOf(data.nodes) }, [data]);
  source.current = { id: sourceId, loaded };

  // Events cannot be filtered by tree, and bars grow without any event.
  useEffect(() => {
    if (!data?.live || saved !== undefined) return;
    const timer = setTimeout(() => document.hidden || reload(), Math.max(POLL_MS, BACKOFF_FACTOR * tookMs.current));
    return () => clearTimeout(timer);
  }, [data, problem]);
  return { data: loaded, problem, reload };
}
