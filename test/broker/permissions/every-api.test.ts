// Tests every API in every version and on both kinds of listeners. The caller has no permissions, all required permissions, or
// all but one of the required permissions.
import { test } from 'tap'
import { on } from '../../../broker/handlers/base/check.ts'
import { handler } from '../../../broker/handlers/base/handler.ts'
import type { Services } from '../../../broker/handlers/base/services.ts'
import { HANDLERS } from '../../../broker/handlers/index.ts'
import { permissionsAsMarkdown } from '../../../broker/handlers/permissions-markdown.ts'
import type { Connection } from '../../../clients/connection.ts'
import { APIS } from '../../../protocol/apis.ts'
import { heartbeat } from '../../../protocol/messages/heartbeat.ts'
import type { Api, RequestDraft } from '../../../protocol/schema.ts'
import { longOnly } from '../../form.ts'
import { securedCluster } from './fixture.ts'
import type { Need, Sample } from './sample.ts'
import { samplesOf } from './samples.ts'
import { aclOf, createResources, DENY, errorsIn, setAcls, UNKNOWN_ID } from './users.ts'

const NAME = 'present'

type Connections = Record<'broker' | 'controller', readonly Connection[]>

/** For each listener and version, returns the responses of all connections. */
async function responsesTo(
  { api, listeners, versions, request }: Sample,
  connections: Connections
): Promise<object[][]> {
  const responses: object[][] = []
  for (const listener of listeners) {
    for (const version of versions) {
      responses.push(
        await Promise.all(
          connections[listener].map(each => each.send(api, version, request(version) as RequestDraft<Api>))
        )
      )
    }
  }
  return responses
}

/** A single broker is tested with every version of each request. The cluster of three brokers only adds forwarding, so
 *  the newest version is enough there. */
function samplesFor(brokers: number, name: string, topicId: string): Sample[] {
  return samplesOf(name, topicId).map(each => (brokers === 1 ? each : { ...each, versions: each.versions.slice(-1) }))
}

function isDenied({ isList }: Sample, responses: readonly object[]): boolean {
  if (isList) return !JSON.stringify(responses).includes(NAME)
  return responses.every(each => /AUTHORIZATION_FAILED|UNKNOWN_TOPIC_ID/.test(errorsIn(each).join()))
}

function isServed(sample: Sample, responses: readonly object[]): boolean {
  return sample.isList ? !isDenied(sample, responses) : !/AUTHORIZATION_FAILED/.test(errorsIn(responses).join())
}

/** The metadata, and the ends of all logs. Offsets of groups and transactions are records in these logs. */
function stateOf(nodes: readonly Services[]): string {
  const states = nodes.map(({ metadata: { image }, partitions }) => {
    const logs = [...image.topicsById.keys()].map(id => partitions.get(id, 0))
    return [[...image.records()], logs.map(each => [each?.logStartOffset, each?.logEndOffset])]
  })
  return JSON.stringify(states)
}

test('every API with a guard has a sample request, and only the known APIs have no guard', async t => {
  const namesOf = (isGuarded: boolean): string[] =>
    HANDLERS.filter(each => (each.guard !== null) === isGuarded)
      .map(each => each.api.name)
      .sort()
  const sampled = new Set(samplesOf(NAME, UNKNOWN_ID).map(each => each.api.name))
  t.strictSame([...sampled].sort(), namesOf(true))
  t.strictSame(namesOf(false), [
    'ApiVersions',
    'CreateDelegationToken',
    'DescribeDelegationToken',
    'ExpireDelegationToken',
    'GetTelemetrySubscriptions',
    'PushTelemetry',
    'RenewDelegationToken',
    'SaslAuthenticate',
    'SaslHandshake'
  ])
  t.ok(
    permissionsAsMarkdown().includes(
      '| OffsetDelete, DeleteShareGroupOffsets | Delete on the group; Read on the topic |'
    )
  )
})

test('every API of the protocol has exactly one definition', async t => {
  t.strictSame(HANDLERS.map(each => each.api.name).sort(), APIS.map(each => each.name).sort())
})

// The type check fails if the compiler accepts one of these definitions.
// @ts-expect-error The permissions are missing.
handler({ api: heartbeat, guard: null, handle: () => ({}) })
// @ts-expect-error The guard is missing.
handler({ api: heartbeat, permissions: { group: on('GROUP', 'READ') }, handle: () => ({}) })
handler({
  api: heartbeat,
  permissions: { group: on('GROUP', 'READ') },
  // @ts-expect-error The guard asks for a permission that the definition lacks.
  guard: (request, check) => check.passOrRefuse(request, 'topic', request.groupId),
  handle: () => ({})
})

for (const brokers of [1, 3]) {
  test(`authorization of every API on ${brokers} broker(s)`, brokers > 1 ? longOnly : {}, async t => {
    const { admin, nodes, onEachBroker, onController } = await securedCluster(t, brokers)
    const topicId = await createResources(await onEachBroker('admin'), NAME)
    const alice = { broker: await onEachBroker('alice'), controller: [await onController('alice')] }
    const samples = samplesFor(brokers, NAME, topicId)
    const denials = (): number => nodes.reduce((sum, each) => sum + each.authorizer.denials, 0)

    await t.test('a user without permissions changes nothing, and cannot tell whether a resource exists', async t => {
      await setAcls(admin, [aclOf('READ TOPIC', NAME, { principal: 'User:bob' })])
      const before = stateOf(nodes)
      const ofAbsent = samplesFor(brokers, 'absent', UNKNOWN_ID)
      for (const [index, sample] of samples.entries()) {
        const present = await responsesTo(sample, alice)
        const absent = await responsesTo(ofAbsent[index]!, alice)
        t.strictSame(
          present.filter(each => !isDenied(sample, each)),
          [],
          `${sample.api.name} is denied`
        )
        const renamed = JSON.stringify(present).replaceAll(NAME, 'absent').replaceAll(topicId, UNKNOWN_ID)
        t.equal(renamed, JSON.stringify(absent), `${sample.api.name} discloses nothing`)
      }
      t.equal(stateOf(nodes), before)
    })

    await t.test(
      'each request is allowed with the listed permissions, and denied if any one permission is missing',
      async t => {
        for (const sample of samples.filter(each => brokers === 1 || each.api.listeners.includes('controller'))) {
          const { api, needs, alternative } = sample
          const everything = needs.map(need => aclOf(need.replace(/^\w+/, 'ALL') as Need, NAME))
          for (const need of needs) {
            await setAcls(admin, [...everything, aclOf(need, NAME, DENY), aclOf(alternative ?? need, NAME, DENY)])
            const served = (await responsesTo(sample, alice)).filter(each => !isDenied(sample, each))
            t.strictSame(served, [], `${api.name} needs ${need}`)
          }
          await setAcls(
            admin,
            needs.map(need => aclOf(need, NAME))
          )
          const before = denials()
          const denied = (await responsesTo(sample, alice)).filter(each => !isServed(sample, each))
          t.strictSame([denied, denials()], [[], before], `${api.name} is served with ${needs.join(', ')}`)
        }
      }
    )
  })
}
