// When a voter is contacted at an address from the settings instead of its address in the voter set.
import { test } from 'tap'
import { loadConfig } from '../../../broker/config/config.ts'
import type { Address } from '../../../broker/net/network.ts'
import type { PeerLink } from '../../../broker/net/peers.ts'
import { QuorumAddresses } from '../../../broker/quorum/addresses.ts'
import { QuorumPeers, type QuorumPeersOptions } from '../../../broker/quorum/peers.ts'
import { quorumSetupOf } from '../../../broker/quorum/setup.ts'
import { systemClock } from '../../../broker/runtime/clock.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import type { Quorum } from '../../../replication/quorum/state.ts'
import { voterOf } from '../../../replication/quorum/voters.ts'

const VOTERS = [1, 2, 3].map(id => voterOf(id, `disk-${id}`, [{ name: 'CONTROLLER', host: `node-${id}`, port: 9093 }]))

/** The host that node 1 uses for node 2 after a request has not reached node 3. `running` has the node at each host. */
async function hostOfSecond(running: Readonly<Record<string, number>>): Promise<string | undefined> {
  const self = VOTERS[0]!
  const quorum = { ...self, epoch: 1, voterSet: { kraftVersion: 1, voters: VOTERS } } as unknown as Quorum
  const defaults = quorumSetupOf(loadConfig({}).config, self.directoryId, [])
  const setup = { ...defaults, self, configuredVoters: [], bootstrapServers: [{ host: 'bootstrap', port: 9093 }] }
  const addresses = new QuorumAddresses(quorum, setup, () => [])
  const options = { nodeId: 1, quorum, addresses, clock: systemClock, cluster: {}, logger: { info() {}, debug() {} } }
  const peers = new QuorumPeers({ ...options, committed: { announced: [] } } as unknown as QuorumPeersOptions)
  const respond = async ({ host }: Address) => {
    // The bootstrap address responds last.
    if (host === 'bootstrap') await new Promise(setImmediate)
    const identity = VOTERS.filter(each => each.nodeId === running[host])
    if (identity.length === 0) throw new MoldauError('ERR_CLOSED', 'nobody listens')
    return { errorCode: 0, topics: [], identity }
  }
  peers.newLink = address => ({ send: () => respond(address!) }) as unknown as PeerLink
  await peers.begin({ kind: 'send-begin', to: 3, epoch: 1 })
  return addresses.of(2)?.host
}

test('a voter keeps its address if it also responds at a name for all controllers', async t => {
  t.equal(await hostOfSecond({ 'node-2': 2, bootstrap: 2 }), 'node-2')
})

test('a voter has moved if nobody or another node responds at its address', async t => {
  t.equal(await hostOfSecond({ bootstrap: 2 }), 'bootstrap')
  t.equal(await hostOfSecond({ 'node-2': 3, bootstrap: 2 }), 'bootstrap')
})
