// The packages that npm installs with Muster even under `--omit=optional`.
import { dependencies, peerDependencies, peerDependenciesMeta } from '../../package.json';

export const REQUIRED_PEERS = Object.keys(peerDependencies).filter((name) => !(name in peerDependenciesMeta));
export const REQUIRED_PACKAGES = [...Object.keys(dependencies), ...REQUIRED_PEERS];
