// Switches between the timeline and the dependency graph of an execution. The choice is in the URL.
import type { ComponentType } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { ErrorMessage } from '../components.js';
import { address, setQuery } from '../router.js';
import { Explorer } from './explorer.js';
import type { GraphProps } from './graph.js';
import './views.css';

export function Views(props: GraphProps) {
  const hasGraph = props.tree.items.length > 1;
  const isGraph = hasGraph && address.value.query.get('view') === 'graph';
  const choice = (label: string, view: 'graph' | undefined) => (
    <button
      type="button"
      class="small"
      aria-pressed={isGraph === (view === 'graph')}
      onClick={() => setQuery({ view })}
    >
      {label}
    </button>
  );
  return (
    <div class="views">
      {hasGraph && (
        <fieldset class="view-switch" aria-label="View">
          {choice('Timeline', undefined)}
          {choice('Graph', 'graph')}
        </fieldset>
      )}
      {isGraph ? <LazyGraph {...props} /> : <Explorer {...props} />}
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
