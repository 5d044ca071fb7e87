// Asks the other voters for the highest metadata.version that each of them supports. A new cluster needs these versions
// before it writes its first record, because a voter of an earlier release could not read a higher version.
import { isFailure } from '../../protocol/failure.ts'
import { apiVersions } from '../../protocol/messages/api-versions.ts'
import type { BrokerId } from '../../protocol/types.ts'
import { METADATA_VERSION } from '../../replication/controller/features.ts'
import type { PeerLink } from '../net/peers.ts'
import { VERSION } from '../version.ts'

const API_VERSIONS_VERSION = 3
const SELF = { clientSoftwareName: 'moldau', clientSoftwareVersion: VERSION }

export class VoterLevels {
  readonly #levels = new Map<BrokerId, number>()

  /** The highest version that this node and all voters support. Voters that have not responded yet are ignored. */
  get common(): number {
    return Math.min(METADATA_VERSION, ...this.#levels.values())
  }

  /** Asks each voter once. If a voter does not respond, it is asked again when the next vote is requested. */
  async ask(voter: BrokerId, link: Pick<PeerLink, 'send'>): Promise<void> {
    if (this.#levels.has(voter)) return
    try {
      const { supportedFeatures } = await link.send(apiVersions, API_VERSIONS_VERSION, SELF)
      const found = supportedFeatures.find(({ name }) => name === 'metadata.version')
      if (found) this.#levels.set(voter, found.maxVersion)
    } catch (error) {
      if (!isFailure(error)) throw error
    }
  }
}
