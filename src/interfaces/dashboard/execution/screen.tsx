// The execution screen: a summary, the tree of tasks and steps on a timeline, and the panel of the selected one.
import { useEffect, useRef, useState } from 'preact/hooks';
import { WithData } from '../components.js';
import { Panel } from '../panel/panel.js';
import { address } from '../router.js';
import { isScoped } from '../scope/scope.js';
import './execution.css';
import { defaultItem, selectedItem } from './selection.js';
import { Summary } from './summary.js';
import { type LoadedExecution, useExecution } from './use-execution.js';
import { Views } from './views.js';

export function ExecutionScreen() {
  const id = address.value.path[1] ?? '';
  const [refused, setRefused] = useState<string | undefined>(undefined);
  return refused === id ? <TaskAlone id={id} /> : <Whole id={id} onRefused={setRefused} />;
}

/** For a task in the scope of the credentials, whose tree is not. */
const TaskAlone = ({ id }: { readonly id: string }) => (
  <div class="execution-alone">
    <h1>Task</h1>
    <p class="soft">Its execution includes work outside your scope, so only the task is shown.</p>
    <Panel task={id} execution={undefined} node={undefined} />
  </div>
);

function Whole({ id, onRefused }: { readonly id: string; readonly onRefused: (id: string) => void }) {
  const loaded = useExecution(id);
  const isRefused = isScoped() && loaded.problem?.status === 403;
  useEffect(() => {
    if (isRefused) onRefused(id);
  }, [isRefused, id]);
  if (isRefused) return null;
  return (
    <WithData of={loaded} title={id}>
      {(found) => <Loaded key={found.execution.root} {...found} id={id} reload={loaded.reload} />}
    </WithData>
  );
}

function Loaded({
  execution,
  tree,
  id,
  reload,
}: LoadedExecution & { readonly id: string; readonly reload: () => void }) {
  const { query } = address.value;
  const selection = { task: id, step: query.get('step') ?? undefined, name: query.get('name') ?? undefined };
  // Once the user works in the panel, it keeps its task, so that no other one comes under the same button.
  const kept = useRef('');
  const automatic = () => tree.byId.get(kept.current) ?? defaultItem(tree);
  const selected = selectedItem(tree, selection) ?? (id === execution.root ? automatic() : undefined);
  const keep = (): void => {
    kept.current = selected?.node.id ?? '';
  };
  // The panel also shows a task that the tree omits.
  const task = selected?.node.task ?? selected?.node.id ?? id;
  const details = useRef<HTMLDivElement>(null);
  const isFirst = useRef(true);
  useEffect(() => {
    details.current?.scrollTo(0, 0);
    // On a narrow screen the panel is below the tree. A keyboard user's focus must stay in view.
    if (!isFirst.current && document.querySelector(':focus-visible') === null)
      details.current?.scrollIntoView({ block: 'nearest' });
    isFirst.current = false;
  }, [id, selection.step, selection.name]);
  useEffect(() => {
    document.title = `${execution.name} · Muster`;
  }, [execution.name]);
  return (
    <div class="execution">
      <Summary execution={execution} tree={tree} reload={reload} />
      <Views execution={execution} tree={tree} selected={selected} />
      <div class="execution-details" ref={details} onPointerDownCapture={keep} onKeyDownCapture={keep}>
        <Panel task={task} execution={execution} node={selected?.node} />
      </div>
    </div>
  );
}
