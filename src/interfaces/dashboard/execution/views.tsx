// Switches between the timeline, the dependency graph and the history of an execution. The choice is in the URL.
import type { ComponentType } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { ErrorMessage } from '../components.js';
import { address, setQuery } from '../router.js';
import { Explorer } from './explorer.js';
import type { GraphProps } from './graph.js';
import { History } from './history.js';
import './views.css';

export function Views(props: GraphProps) {
  const hasGraph = props.tree.items.length > 1;
  const wanted = address.value.query.get('view');
  const shown = wanted === 'history' || (wanted === 'graph' && hasGraph) ? wanted : undefined;
  const choice = (label: string, view: typeof shown) => (
    <button type="button" class="small" aria-pressed={shown === view} onClick={() => setQuery({ view })}>
      {label}
    </button>
  );
  return (
    <div class="views">
      <fieldset class="view-switch" aria-label="View">
        {choice('Timeline', undefined)}
        {hasGraph && choice('Graph', 'graph')}
        {choice('History', 'history')}
      </fieldset>
      {shown === undefined && <Explorer {...props} />}
      {shown === 'graph' && <LazyGraph {...props} />}
      {shown === 'history' && <History root={props.execution.root} />}
    </div>
  );
}

function LazyGraph(props: GraphProps) {
  const [{ Graph, isFailed }, setLoaded] = useState<{ Graph?: ComponentType<GraphProps>; isFailed?: true }>({});
  useEffect(() => {
    import('./graph.js').then(
      ({ DependencyGraph }) => setLoaded({ Graph: DependencyGraph }),
      () => setLoaded({ isFailed: true }),
    );
  }, []);
  if (Graph !== undefined) return <Graph {...props} />;
  return (
    <div class="explorer">
      <div class="explorer-tools">
        {isFailed ? <ErrorMessage>The graph could not be loaded. Reload the page.</ErrorMessage> : 'Loading…'}
      </div>
    </div>
  );
}
