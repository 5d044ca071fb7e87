// Finds a local cluster whose first node is down, for commands that were given no address.
import { type Address, isLoopback } from '../../../broker/net/network.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { Remote } from './remote.ts'

/** `moldau dev` gives its nodes consecutive ports. */
const STEPS = [1, 2]
const LIMITS = { requestTimeoutMs: 1000, apiTimeoutMs: 1000, silenceMs: 1000 }

/** The brokers on the next ports whose cluster has a broker registered at `first`. Without that condition, a command
 *  could change an unrelated cluster. */
export async function localPeersOf(first: Address): Promise<Address[]> {
  const candidates = STEPS.map(step => ({ host: first.host, port: first.port + step }))
  const arePeers = await Promise.all(candidates.map(each => isPeer(each, first).catch(() => false)))
  return candidates.filter((_, index) => arePeers[index])
}

async function isPeer(candidate: Address, first: Address): Promise<boolean> {
  const remote = await Remote.connect({ addresses: [candidate], ...LIMITS })
  const { brokers } = await remote.closingAfter(() => remote.any(describeCluster, { includeFencedBrokers: true }))
  return [first, candidate].every(({ port }) => brokers.some(each => isLoopback(each.host) && each.port === port))
}
