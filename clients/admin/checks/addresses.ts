// Checks whether clients on this machine reach every broker, and whether the clocks agree.

import type { Address } from '../../../broker/net/network.ts'
import { isLoopback } from '../../../broker/net/network.ts'
import { isFailure } from '../../../protocol/failure.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { addressText } from '../../remote/addresses.ts'
import { metadataQuorum } from '../../remote/quorum.ts'
import type { Remote } from '../../remote/remote.ts'
import { type Listener, listenerProblem, whatAnswers } from '../../remote/what-answers.ts'
import type { Finding } from './finding.ts'

const TOLERATED_CLOCK_MS = 2000

/** Checks the address that each broker advertises. Clients use the bootstrap address only once, and the advertised
 *  addresses afterwards. */
export async function checkAddresses(remote: Remote): Promise<readonly Finding[]> {
  const { brokers } = await remote.metadata([])
  const { clusterId } = await remote.any(describeCluster, {})
  const findings = await Promise.all(
    brokers.map(async ({ nodeId, host, port }): Promise<Finding[]> => {
      const address = addressText({ host, port })
      const listener = await listenerAt(remote, nodeId, { host, port })
      if (typeof listener !== 'string') {
        const advice = `check the certificate and the security settings of broker ${nodeId}`
        return [{ level: 'problem', text: `broker ${nodeId}: ${listener.message}`, advice }]
      }
      if (listener !== 'kafka') {
        const text = `broker ${nodeId} advertises ${address}, which clients on this machine cannot use: ${listenerProblem(listener)}`
        const advice =
          listener === 'unresolved'
            ? `add ${host} to DNS or /etc/hosts, or set advertised.listeners of broker ${nodeId} to a name that clients resolve`
            : `set advertised.listeners of broker ${nodeId} to the address that clients use`
        return [{ level: 'problem', text, advice }]
      }
      if (!(await isMember(remote, nodeId, clusterId))) {
        const text = `broker ${nodeId} advertises ${address}, where a broker of another cluster responds`
        return [{ level: 'problem', text, advice: `correct advertised.listeners of broker ${nodeId}` }]
      }
      if (isLoopback(host) && !isLoopback(remote.address.host)) {
        const text = `broker ${nodeId} advertises ${address}: clients on other machines would connect to themselves`
        return [
          { level: 'problem', text, advice: `set advertised.listeners of broker ${nodeId} to its name in the network` }
        ]
      }
      return []
    })
  )
  const found = findings.flat()
  return found.length > 0
    ? found
    : [{ level: 'ok', text: 'this machine reaches every broker at the address that it advertises' }]
}

/** Finds out what listens at a broker's address. With TLS or SASL, it tries the client's own connection before a
 *  plaintext probe, because a broker logs every plaintext request to a TLS port. If that connection fails although a
 *  broker seems to listen there, the result is the connection's error. */
async function listenerAt(remote: Remote, nodeId: BrokerId, address: Address): Promise<Listener | Error> {
  if (remote.network.loginAt === undefined) return await whatAnswers(address)
  try {
    await remote.to(nodeId, describeCluster, {})
    return 'kafka'
  } catch (error) {
    if (!isFailure(error)) throw error
    if (error.code === 'ERR_AUTHENTICATION') return error
    const listener = await whatAnswers(address)
    return listener === 'kafka' || listener === 'tls' ? error : listener
  }
}

async function isMember(remote: Remote, nodeId: BrokerId, clusterId: string): Promise<boolean> {
  try {
    return (await remote.to(nodeId, describeCluster, {})).clusterId === clusterId
  } catch (error) {
    // The broker has just responded to another request, so it is assumed to belong to this cluster. If the broker has
    // stopped since then, the next check reports that.
    if (isFailure(error)) return true
    throw error
  }
}

/** Compares the clock of the active controller with the clock of this machine. In a DescribeQuorum response, the
 *  leader's own last caught-up timestamp is the controller's current time. */
export async function checkClock(remote: Remote): Promise<readonly Finding[]> {
  const beforeMs = Date.now()
  const found = await metadataQuorum(remote, { from: 1 })
  const afterMs = Date.now()
  const timeMs = found?.currentVoters.find(each => each.replicaId === found.leaderId)?.lastCaughtUpTimestamp ?? -1
  if (found === undefined || timeMs < 0) return []
  const aheadMs = timeMs > afterMs ? timeMs - afterMs : Math.min(0, timeMs - beforeMs)
  if (Math.abs(aheadMs) <= TOLERATED_CLOCK_MS)
    return [{ level: 'ok', text: 'the clocks of the controller and of this machine agree' }]
  const seconds = Math.round(Math.abs(aheadMs) / 1000)
  const direction = aheadMs > 0 ? 'ahead of' : 'behind'
  return [
    {
      level: 'warning',
      text: `the clock of the controller, node ${found.leaderId}, is ${seconds} s ${direction} this machine's clock`,
      advice: 'synchronize both clocks with NTP: retention and lookups by time depend on the clocks'
    }
  ]
}
