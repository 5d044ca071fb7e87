// Goes through the table of moldau's own calls. The caller has all permissions of a call, or all but one.

import { test } from 'tap'
import type { CallHandler } from '../../../broker/handlers/calls/call.ts'
import { recordOnce } from '../../../broker/metrics/lag-recorder.ts'
import { RequestMetrics } from '../../../broker/metrics/traffic.ts'
import { type ArgumentOf, BROKER_CALLS, type CallField } from '../../../protocol/calls/calls.ts'
import type { StoreReports } from '../../../protocol/calls/store.ts'
import { describeCluster } from '../../../protocol/messages/describe-cluster.ts'
import { PREVIOUS_RELEASE } from '../../../protocol/previous-release.ts'
import type { RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import { securedCluster } from './fixture.ts'
import type { Need } from './sample.ts'
import { aclOf, createResources, DENY, errorsIn, setAcls } from './users.ts'

type Request = RequestDraft<typeof describeCluster>
type Response = ResponseOf<typeof describeCluster>

interface Case<Field extends CallField> {
  readonly value: Request[Field]
  readonly needs: readonly Need[]
  readonly isServed: (response: Response) => boolean
}

const NAME = 'present'
/** An action of a later release. */
const UNKNOWN = 'unknown' as never
const LOOK: Need[] = ['DESCRIBE CLUSTER']
const CHANGE: Need[] = ['ALTER CLUSTER', 'ALTER_CONFIGS CLUSTER', 'CREATE CLUSTER']
const VERIFY: Need[] = ['DESCRIBE_CONFIGS CLUSTER']
const COMMANDS = [
  'storeRequest',
  'mirrorRequest',
  'undeleteRequest',
  'rebuildRequest',
  'quarantineRequest',
  'retryRequest',
  'queueDefaultsRequest',
  'claimRequest',
  'rollbackTo'
]

const ofStore = (action: keyof StoreReports, needs: Need[]): Case<'storeRequest'> => ({
  // A job that has begun would be open to its owner without permissions.
  value: [{ action, stops: true }],
  needs,
  isServed: each => each.storeResponse.length > 0
})

const ofMirror = (json: string, needs: Need[]): Case<'mirrorRequest'> => ({
  value: Buffer.from(json),
  needs,
  isServed: each => each.mirrorResponse.length > 0
})

const ofSoftDeleted = (
  request: NonNullable<Request['undeleteRequest']>[number],
  needs: Need[]
): Case<'undeleteRequest'> => ({
  value: [{ name: NAME, ...request }],
  needs,
  isServed: each => each.undeleteResponse.length > 0
})

const ofQuarantine = (action: ArgumentOf<'quarantineRequest'>['action'], needs: Need[]): Case<'quarantineRequest'> => ({
  value: [{ action, name: `${NAME}-0.cut000001-stray` }],
  needs,
  isServed: each => each.quarantineResponse.length > 0
})

const ofClaim = (step: 'read' | 'hold' | 'end', isOfGroup: boolean, need: Need): Case<'claimRequest'> => ({
  value: [{ step, isOfGroup, resource: NAME }],
  needs: [need],
  isServed: each => each.claimResponse.length > 0
})

const CASES: { readonly [Field in CallField]: readonly [Case<Field>, ...Case<Field>[]] } = {
  storeRequest: [
    ofStore('status', VERIFY),
    ofStore('verify', VERIFY),
    ...(['preview', 'topics', 'finish', UNKNOWN] as const).map(action => ofStore(action, [...VERIFY, ...CHANGE]))
  ],
  mirrorRequest: [
    ofMirror('{"action":"status","name":null}', LOOK),
    ofMirror('{"action":"delete","name":"absent"}', [...LOOK, ...CHANGE]),
    ofMirror('', [...LOOK, ...CHANGE])
  ],
  undeleteRequest: [
    ofSoftDeleted({ action: 'list' }, []),
    ofSoftDeleted({ action: 'purge' }, ['DELETE TOPIC']),
    ofSoftDeleted({ action: 'undelete' }, ['DELETE TOPIC', 'CREATE TOPIC']),
    ofSoftDeleted({ action: 'undelete', allowsNewReaders: true }, ['DELETE TOPIC', 'CREATE TOPIC', 'ALTER CLUSTER']),
    ...(['sizes', 'copies', UNKNOWN] as const).map(action => ofSoftDeleted({ action }, ['CLUSTER_ACTION CLUSTER']))
  ],
  rebuildRequest: [
    {
      value: [{ topic: NAME, partition: 0 }],
      needs: ['ALTER CLUSTER'],
      isServed: response => response.rebuildResponse.length > 0
    }
  ],
  quarantineRequest: [
    ofQuarantine('list', LOOK),
    ofQuarantine('read', ['ALTER CLUSTER', 'READ TOPIC']),
    ofQuarantine('remove', ['ALTER CLUSTER', 'DELETE TOPIC'])
  ],
  retryRequest: [
    {
      value: [{ group: NAME, topic: NAME }],
      needs: ['READ GROUP', 'READ TOPIC'],
      isServed: each => each.retryResponse.length > 0
    }
  ],
  queueDefaultsRequest: [
    {
      value: [{ group: NAME, topics: [NAME], deadLetters: 'none' }],
      needs: ['READ GROUP', 'READ TOPIC'],
      isServed: each => each.queueDefaultsResponse.length > 0
    }
  ],
  claimRequest: [
    ofClaim('read', true, 'DESCRIBE GROUP'),
    ofClaim('read', false, 'DESCRIBE TOPIC'),
    ofClaim('hold', true, 'READ GROUP'),
    ofClaim('end', false, 'WRITE TOPIC'),
    { ...ofClaim('hold', false, 'ALTER CLUSTER'), value: [{ step: 'hold', isOfGroup: false, resource: '' }] }
  ],
  rollbackTo: [
    { value: PREVIOUS_RELEASE, needs: [...LOOK, ...VERIFY], isServed: each => each.rollbackResponse.length > 0 }
  ],
  schemaRequest: [
    {
      value: [{ method: 'GET', url: `/subjects/${NAME}-value/versions` }],
      needs: ['DESCRIBE TOPIC'],
      isServed: each => each.schemaResponse[0]?.status === 404
    }
  ],
  includeStatus: [{ value: true, needs: LOOK, isServed: each => each.status.length > 0 }],
  includeDetails: [{ value: true, needs: LOOK, isServed: each => each.details.length > 0 }],
  includeTrafficHistory: [{ value: true, needs: LOOK, isServed: each => each.trafficHistory.length > 0 }],
  lagHistoryOf: [{ value: NAME, needs: [...LOOK, 'DESCRIBE GROUP'], isServed: each => each.lagHistory.length > 0 }],
  includeMeasures: [{ value: true, needs: LOOK, isServed: each => each.measures.length > 0 }],
  includePrograms: [{ value: true, needs: LOOK, isServed: each => each.programs.length > 0 }],
  includePlacement: [{ value: true, needs: LOOK, isServed: each => each.traffic !== null }]
}

const define = (handler: CallHandler<'includeStatus'>) => handler
// @ts-expect-error The permissions are missing.
define({ audit: null, handle: () => ({}) })
// @ts-expect-error The list of permissions is empty.
define({ permissions: [], audit: null, handle: () => ({}) })
// @ts-expect-error The audit rule is missing.
define({ permissions: ['describe'], handle: () => ({}) })

test('each tagged field of the request has a call with a name of its own', async t => {
  const tagged = Object.entries(describeCluster.request.fields).filter(([, field]) => field.shape.tagNumber >= 0)
  t.strictSame(Object.keys(BROKER_CALLS).sort(), tagged.map(([name]) => name).sort())
  t.equal(new Set(Object.values(BROKER_CALLS).map(each => each.name)).size, tagged.length)
})

test('the calls in DescribeCluster', async t => {
  const { admin, alice, active } = await securedCluster(t, 1, { 'moldau.schema.registry': 'on' })
  await createResources([admin], NAME)
  await recordOnce(active)
  const fields = Object.keys(BROKER_CALLS) as CallField[]

  for (const field of fields) {
    await t.test(
      `${BROKER_CALLS[field].name} is served with its rights, and refused without any one of them`,
      async t => {
        for (const { value, needs, isServed } of CASES[field]) {
          const outcome = async () => {
            const response = await alice.send(describeCluster, 2, { [field]: value })
            return { isServed: isServed(response), errors: errorsIn(response) }
          }
          const allowed = needs.map(need => aclOf(need, NAME))
          await setAcls(admin, allowed)
          t.strictSame(await outcome(), { isServed: true, errors: [] })
          for (const lacking of needs) {
            const errors = COMMANDS.includes(field) ? [`${lacking.split(' ')[1]}_AUTHORIZATION_FAILED`] : []
            // Only a denial takes away a permission that another one implies.
            await setAcls(admin, [...allowed, aclOf(lacking, NAME, DENY)])
            t.strictSame(await outcome(), { isServed: false, errors }, lacking)
          }
        }
      }
    )
  }

  await t.test('each call that was served is counted under its name', async t => {
    const text = [...new RequestMetrics().pieces(active.measures, 0)].join('')
    const counts = [...text.matchAll(/^moldau_call_seconds_count\{call="(.+)"\} (\d+)$/gm)]
    // The registry gets the request that it refuses.
    const served = (field: CallField): number => (field === 'schemaRequest' ? 2 : CASES[field].length)
    t.strictSame(
      counts.map(([, name, count]) => [name, Number(count)]),
      fields.map(field => [BROKER_CALLS[field].name, served(field)])
    )
  })

  await t.test('reports are answered together, and a command alone', async t => {
    const servedOf = async (asked: readonly CallField[]) => {
      const request = Object.fromEntries(asked.map(field => [field, CASES[field][0].value]))
      const response = await admin.send(describeCluster, 2, request)
      return fields.filter(field => CASES[field][0].isServed(response))
    }
    const reports = fields.filter(field => !COMMANDS.includes(field))
    t.strictSame(await servedOf(reports), reports)
    t.strictSame(await servedOf(fields), ['storeRequest'])
    t.strictSame(await servedOf([]), [])
  })
})
