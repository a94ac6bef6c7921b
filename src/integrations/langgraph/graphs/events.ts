// Events of graphs.
import { event } from '../../../base/telemetry/define-event.js';

export const graphEvents = {
  /** A LangGraph graph stored a checkpoint. See docs/integrations/langgraph.md. */
  'graph.checkpointed': event<{ readonly thread: string; readonly checkpoint: string }>({
    level: 'debug',
    message: (e) => `graph ${e.thread} stored checkpoint ${e.checkpoint}`,
  }),
};
