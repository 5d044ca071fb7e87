// Which requests are exempt from quotas.
import { test } from 'tap'
import type { RequestContext } from '../../../broker/net/request-context.ts'
import { type ExemptionNeeds, isExempt } from '../../../broker/quotas/exemptions.ts'
import { addPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import { apiVersions } from '../../../protocol/messages/api-versions.ts'
import { createTopics } from '../../../protocol/messages/create-topics.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { produce } from '../../../protocol/messages/produce.ts'
import { vote } from '../../../protocol/messages/vote.ts'
import { writeTxnMarkers } from '../../../protocol/messages/write-txn-markers.ts'
import type { Api } from '../../../protocol/schema.ts'

const needs = {
  nodeId: 1,
  config: {
    listeners: [
      { name: 'LOGIN', protocol: 'SASL_SSL' },
      { name: 'OPEN', protocol: 'SSL' }
    ]
  },
  metadata: { image: { brokers: new Set([1, 2]) } },
  authorizer: {
    wouldAllow: ({ principal }: RequestContext, operation: string) =>
      principal === 'User:broker' && operation === 'CLUSTER_ACTION'
  }
} as unknown as ExemptionNeeds

const fetchOf = (replicaId: number) => ({ replicaId: -1, replicaState: { replicaId } })

function exemptUsers(api: Api, request: object, context: Partial<RequestContext> = {}): string[] {
  return ['broker', 'ann', 'ANONYMOUS'].filter(user =>
    isExempt(api, request, { listener: 'broker', principal: `User:${user}`, ...context } as RequestContext, needs)
  )
}

test('inter-broker requests are exempt from quotas only if the sender has ClusterAction', async t => {
  t.strictSame(exemptUsers(fetch, fetchOf(2)), ['broker'])
  t.strictSame(exemptUsers(writeTxnMarkers, {}), ['broker'])
  t.strictSame(exemptUsers(addPartitionsToTxn, {}, { apiVersion: 4 }), ['broker'])
  t.strictSame(exemptUsers(vote, {}, { listener: 'controller' }), ['broker'])
  for (const clientId of ['moldau-schema-registry', 'broker-1-dead-letters-2'])
    t.strictSame(exemptUsers(produce, {}, { clientId }), ['broker'])
})

test('client requests are never exempt from quotas, whatever the principal', async t => {
  for (const replicaId of [-2, -1, 1, 3]) t.strictSame(exemptUsers(fetch, fetchOf(replicaId)), [])
  t.strictSame(exemptUsers(produce, {}), [])
  t.strictSame(exemptUsers(addPartitionsToTxn, {}, { apiVersion: 3 }), [])
  t.strictSame(exemptUsers(createTopics, {}, { listener: 'controller', isForwarded: true }), [])
})

test('ApiVersions is exempt from quotas only before the login', async t => {
  t.strictSame(exemptUsers(apiVersions, {}, { listenerName: 'LOGIN' }), ['ANONYMOUS'])
  t.strictSame(exemptUsers(apiVersions, {}, { listenerName: 'OPEN' }), [])
})
