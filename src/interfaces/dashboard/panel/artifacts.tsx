// The files that a task has stored. They are only downloaded, never opened in the dashboard's origin.
import type { Artifact } from '../../../core/data/artifacts/contract.js';
import { mayOperate, save } from '../api.js';
import { Action } from '../components.js';

const sizeText = (bytes: number): string =>
  bytes < 1000 ? `${bytes} B` : bytes < 1e6 ? `${Math.round(bytes / 1000)} kB` : `${(bytes / 1e6).toFixed(1)} MB`;

export function Artifacts({ artifacts }: { readonly artifacts: readonly Artifact[] }) {
  if (artifacts.length === 0) return null;
  const download = ({ task, name, sha256 }: Artifact): Promise<void> =>
    save(`/api/v1/tasks/${encodeURIComponent(task)}/artifacts/${encodeURIComponent(name)}?sha256=${sha256}`, name);
  return (
    <div class="part">
      <h3>Artifacts</h3>
      <ul class="artifacts">
        {artifacts.map((artifact) => (
          <li key={artifact.name}>
            <span>
              {artifact.name}{' '}
              <span class="soft">
                {artifact.type.split(';')[0]}, {sizeText(artifact.size)}
              </span>
            </span>
            {mayOperate() && <Action label="Download" run={() => download(artifact)} />}
          </li>
        ))}
      </ul>
    </div>
  );
}
