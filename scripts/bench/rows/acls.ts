// Measures what 10,000 ACLs cost. Two brokers that differ only in the authorizer get the same load in alternating
// slices. The slices are short, so a slow phase of the machine affects both brokers alike.
import { AclOperation, AclPattern, AclPermission, AclResource } from '../../../protocol/acls.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { createAcls } from '../../../protocol/messages/create-acls.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import { cpuSecondsOf } from '../accounts.ts'
import { Pipe } from '../client/pipe.ts'
import { ask, untilDone } from '../client/preparation.ts'
import { prepareAccess, USER } from '../client/secure-client.ts'
import { Histogram } from '../histogram.ts'
import type { Outcome, Scene, SecuredBroker, Stage } from '../workload.ts'

const ACLS = 10_000
const ACLS_PER_REQUEST = 1000
const SLICE_SECONDS = 0.05
/** The names of all topics of the benchmark begin with this. */
const PREFIX = 'bench-'

interface Side {
  readonly pid: number
  readonly stage: Stage
}

/** Only the last ACL allows the benchmark's requests. Of the other ACLs, 100 name the benchmark's topics and about 100
 *  name the benchmark's user. */
function aclAt(index: number) {
  const allowing = {
    resourceType: AclResource.TOPIC,
    resourceName: PREFIX,
    resourcePatternType: AclPattern.PREFIXED,
    principal: `User:${USER}`,
    host: '*',
    operation: AclOperation.ALL,
    permissionType: AclPermission.ALLOW
  }
  if (index === ACLS - 1) return allowing
  if (index < 100) return { ...allowing, principal: `User:user-${index}` }
  return {
    ...allowing,
    resourceName: `${PREFIX}other-${index}`,
    resourcePatternType: index % 2 === 0 ? AclPattern.LITERAL : AclPattern.PREFIXED,
    principal: index % 99 === 0 ? allowing.principal : `User:user-${index % 1000}`,
    permissionType: index % 7 === 0 ? AclPermission.DENY : AclPermission.ALLOW
  }
}

async function storeAcls({ addresses }: SecuredBroker): Promise<void> {
  const admin = await Pipe.open(addresses.PLAINTEXT)
  for (let first = 0; first < ACLS; first += ACLS_PER_REQUEST) {
    const creations = Array.from({ length: ACLS_PER_REQUEST }, (_, index) => aclAt(first + index))
    const refused = (await ask(admin, createAcls, 2, { creations })).results.find(each => each.errorCode !== 0)
    if (refused) throw new Error(`an ACL was not created: error ${refused.errorCode}, ${refused.errorMessage}`)
  }
  admin.close()
  const user = await Pipe.open(addresses.SASL_PLAINTEXT)
  const isDenied = async (name: string): Promise<boolean> => {
    const { topics } = await ask(user, metadata, 7, { topics: [{ name }], allowAutoTopicCreation: false })
    return topics[0]?.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
  }
  await untilDone('the last ACL', async () => ((await isDenied(PREFIX)) ? null : true))
  if (!(await isDenied('forbidden'))) throw new Error('the broker does not apply ACLs to the user of the benchmark')
  user.close()
}

/** Sets up the same load on both brokers of the scene. */
export async function setUpComparison(scene: Scene, setUp: (scene: Scene) => Promise<Stage>): Promise<Stage> {
  const sides: Side[] = []
  for (const broker of scene.secured ?? []) {
    const bootstrap = await prepareAccess(broker, 'SASL_PLAINTEXT')
    if (broker.kind === 'with-authorizer') await storeAcls(broker)
    sides.push({ pid: broker.pid, stage: await setUp({ ...scene, bootstrap }) })
  }
  const close = async (): Promise<void> => {
    for (const { stage } of sides) await stage.close()
  }
  return { measure: seconds => compare(sides[0]!, sides[1]!, seconds), close }
}

/** Returns the outcome of the first broker. CPU time is read only before and after all slices, because the system
 *  reports it in steps of 10 ms. */
async function compare(first: Side, second: Side, seconds: number): Promise<Outcome> {
  const begin = (side: Side) => ({ ...side, cpuBefore: cpuSecondsOf(side.pid), slices: [] as Outcome[] })
  const measured = begin(first)
  const baseline = begin(second)
  for (const endMs = performance.now() + seconds * 1000; performance.now() < endMs;) {
    for (const { stage, slices } of [measured, baseline, baseline, measured])
      slices.push(await stage.measure(SLICE_SECONDS))
  }
  const microsOf = ({ pid, cpuBefore, slices }: typeof measured): number =>
    ((cpuSecondsOf(pid) - cpuBefore) * 1e6) / sumOf(slices).requests
  const baselineMicros = microsOf(baseline)
  const addedCpuPercent = (microsOf(measured) / baselineMicros - 1) * 100
  return { ...sumOf(measured.slices), extra: { addedCpuPercent, baselineMicros } }
}

export function sumOf(slices: readonly Outcome[]): Outcome {
  const sum = { seconds: 0, requests: 0, records: 0, bytes: 0, wireBytes: 0 }
  const latency = new Histogram()
  for (const slice of slices) {
    for (const name of Object.keys(sum) as (keyof typeof sum)[]) sum[name] += slice[name]
    if (slice.latency !== null) latency.add(slice.latency)
  }
  return { ...sum, latency }
}
