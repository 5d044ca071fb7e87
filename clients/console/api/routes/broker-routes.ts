// The routes under /api/brokers, and /api/quorum.

import { Type } from 'typebox'
import { MoldauError } from '../../../../protocol/failure.ts'
import { addressText } from '../../../operations/requests/addresses.ts'
import { isDenied } from '../../../operations/requests/denied.ts'
import { describeQuorum, type QuorumDescription, type QuorumMember } from '../../../operations/requests/quorum.ts'
import { ResponseError } from '../../../operations/requests/remote.ts'
import { checkResource, checkSettingNames } from '../../../operations/settings.ts'
import { BrokerChange, BrokerDetails, BrokerList, Quorum } from '../../contract/cluster.ts'
import { SettingsResult } from '../../contract/contract.ts'
import { brokerDetails, brokerRows } from '../cluster/broker-details.ts'
import { NO_CONTROLLER, promptly, requireDescribe } from '../cluster/prompt.ts'
import { changeSettings } from '../cluster/settings-change.ts'
import { type Route, route } from './route.ts'

const Numbered = Type.Object({ broker: Type.Integer({ minimum: 0 }) })
const DESCRIBE = 'Describe on the cluster'
/** A running node fetches the metadata several times in this period. */
const SILENT_MS = 5000

export const brokerRoutes: readonly Route[] = [
  route({
    method: 'GET',
    url: '/api/brokers',
    summary: 'The registered brokers with their state, replicas and disks',
    needs: DESCRIBE,
    response: BrokerList,
    handle: async (_, cluster) => ({ brokers: await promptly(cluster, {}, brokerRows) })
  }),
  route({
    method: 'GET',
    url: '/api/brokers/:broker',
    summary: 'One broker: disks, settings, certificates, and connections by client',
    needs: DESCRIBE,
    params: Numbered,
    response: BrokerDetails,
    handle: ({ params }, cluster) =>
      promptly(cluster, {}, (remote, nodes) => brokerDetails(remote, nodes, params.broker))
  }),
  route({
    method: 'PATCH',
    url: '/api/brokers/:broker',
    summary: 'Change settings of a running broker',
    needs: 'Describe on the cluster, and DescribeConfigs and AlterConfigs on it',
    params: Numbered,
    body: BrokerChange,
    response: SettingsResult,
    handle: async ({ params, body }, cluster) => {
      requireDescribe(cluster)
      const remote = await cluster.remote()
      const broker = { type: 'broker', name: String(params.broker) } as const
      await checkResource(remote, broker)
      await checkSettingNames(remote, broker, Object.keys(body.settings))
      return await changeSettings(remote, broker, body)
    }
  }),
  route({
    method: 'GET',
    url: '/api/quorum',
    summary: 'The voters and observers of the metadata quorum, as its leader sees them',
    needs: DESCRIBE,
    response: Quorum,
    handle: async (_, cluster) => {
      const quorum = await promptly(cluster, { needsController: true }, describeQuorum).catch(cause => {
        const isRefused = cause instanceof ResponseError && !isDenied(cause)
        throw isRefused ? new MoldauError('ERR_TIMEOUT', NO_CONTROLLER, { cause }) : cause
      })
      return quorumView(quorum)
    }
  })
]

function quorumView({ leaderId, leaderEpoch, highWatermark, voters, observers }: QuorumDescription): Quorum {
  // The leader reports its current time as its own last fetch.
  const nowMs = Math.max(...[...voters, ...observers].map(each => each.lastFetchTimestamp))
  const nodeOf = (
    { nodeId, listeners, lag, lastFetchTimestamp }: QuorumMember,
    role: Quorum['nodes'][number]['role']
  ) => {
    const silentMs = lastFetchTimestamp < 0 ? null : nowMs - lastFetchTimestamp
    const isFetching = silentMs !== null && silentMs < SILENT_MS
    return {
      id: nodeId,
      role,
      addresses: listeners.map(addressText),
      lag: silentMs === null ? null : lag,
      silentMs,
      isFetching
    }
  }
  return {
    leader: leaderId,
    epoch: leaderEpoch,
    highWatermark,
    needed: Math.floor(voters.length / 2) + 1,
    nodes: [
      ...voters.map(each => nodeOf(each, each.nodeId === leaderId ? 'leader' : 'voter')),
      ...observers.map(each => nodeOf(each, 'observer'))
    ]
  }
}
