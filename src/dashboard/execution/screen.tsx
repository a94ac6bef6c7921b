// The execution screen: a summary, the tree of tasks and steps on a timeline, and the panel of the selected one.
import { useEffect, useRef } from 'preact/hooks';
import { WithData } from '../components.js';
import { Panel } from '../panel/panel.js';
import { address } from '../router.js';
import './execution.css';
import { defaultItem, selectedItem } from './selection.js';
import { Summary } from './summary.js';
import { type LoadedExecution, useExecution } from './use-execution.js';
import { Views } from './views.js';

export function ExecutionScreen() {
  const id = address.value.path[1] ?? '';
  const loaded = useExecution(id);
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
  const selected = selectedItem(tree, selection) ?? (id === execution.root ? defaultItem(tree) : undefined);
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
      <div class="execution-details" ref={details}>
        <Panel task={task} execution={execution} node={selected?.node} />
      </div>
    </div>
  );
}
