// The icon for the kind of a task or step.
import type { ExecutionNode } from '../../../modules/views/executions/contract.js';

type Kind = ExecutionNode['kind'] | 'fold';

const ICONS: Readonly<Record<Kind, readonly [title: string, path: string]>> = {
  task: ['Task', 'M8 1.5l5.5 3v7L8 14.5l-5.5-3v-7zM2.5 4.5L8 7.5l5.5-3M8 7.5v7'],
  workflow: ['Workflow', 'M2 2h5v5H2zM9 9h5v5H9zM4.5 7v4.5H9'],
  undo: ['Undo', 'M5.5 3l-3 3 3 3M2.5 6H10a3.5 3.5 0 0 1 0 7H7'],
  code: ['Code step', 'M5.5 4l-4 4 4 4M10.5 4l4 4-4 4'],
  model: ['Model call', 'M8 1.5Q8.8 7.2 14.5 8Q8.8 8.8 8 14.5Q7.2 8.8 1.5 8Q7.2 7.2 8 1.5z'],
  tool: ['Tool call', 'M10 2a4 4 0 0 0-3.6 5.6L2 12l2 2 4.4-4.4A4 4 0 0 0 14 6l-2.5 1.5-3-3z'],
  sleep: ['Sleep', 'M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2zM8 5v3l2 1.5'],
  event: ['Event', 'M9 1.5L3 9h4.5L7 14.5 13 7H8.5z'],
  approval: ['Approval', 'M8 2a2.5 2.5 0 1 0 0 5 2.5 2.5 0 0 0 0-5zM3 14a5 4.5 0 0 1 10 0'],
  vote: ['Vote', 'M3.5 13V9M8 13V3M12.5 13V6'],
  lock: ['Lock', 'M3.5 7h9v7h-9zM5.5 7V4.5a2.5 2.5 0 0 1 5 0V7'],
  node: ['Node of a graph', 'M8 5a3 3 0 1 0 0 6 3 3 0 0 0 0-6zM1.5 8H5M11 8h3.5'],
  checkpoint: ['Checkpoint', 'M4 14V2.5h8.5L10.5 5.5l2 3H4'],
  restore: ['Restore', 'M2.5 2.5V6H6M2.8 6A5.5 5.5 0 1 1 3 10.3'],
  fold: ['Fan-out', 'M8 2l6 3-6 3-6-3zM2 8l6 3 6-3M2 11l6 3 6-3'],
};

export function KindIcon({ kind }: { readonly kind: Kind }) {
  const [title, path] = ICONS[kind];
  return (
    <svg class="kind" viewBox="0 0 16 16" width="14" height="14" aria-hidden="true">
      <title>{title}</title>
      <path d={path} />
    </svg>
  );
}
