// Upgrades and rollbacks, with right and wrong values, beside a producer and a group.
import assert from 'node:assert/strict'
import { lookup } from 'node:dns/promises'
import { VERSION } from '../../../broker/version.ts'
import { NEWEST_RELEASE } from '../frame/cache.ts'
import { until } from '../frame/suite.ts'
import { Application, scenesBeside } from './application.ts'
import { succeeds } from './control-plane.ts'
import { PARTITIONS } from './load.ts'
import { PREVIOUS_CHART, Release, type Stage, WAIT_MS } from './release.ts'

const topics = [{ name: 'orders', partitions: PARTITIONS }]
const MISTYPED = { settings: { 'compression.type': 'zstandard' } }
/** Only a node with data refuses this, so it passes the trial. */
const OTHER_CLUSTER = { settings: { 'moldau.cluster.id': 'b3RoZXItY2x1c3Rlci1pZA' } }

export async function playUpgraded(stage: Stage): Promise<void> {
  const release = new Release(stage, 'upgraded', { topics })
  const application = new Application()
  const scene = scenesBeside(release, application)
  await scene(`the chart and the image of ${NEWEST_RELEASE}`, async () => {
    await stage.plane.addNamespace(release.namespace)
    await succeeds(release.tryValues({}, ['--wait'], PREVIOUS_CHART))
    await application.start(release.bootstrap)
  })
  await scene('a mistyped setting changes no pod', () => checkRefused(release, MISTYPED, /compression.type=zstandard/))
  await scene('a new pod crashes, an old one is killed, and a rollback returns to the old chart', async () => {
    await succeeds(release.tryValues(MISTYPED, ['--no-hooks']))
    await release.logged(2, 'zstandard')
    await checkRestartsWithout(release, 'zstandard')
    await succeeds(release.tool('helm', 'rollback', 'moldau', '1'))
    await release.settled()
  })
  await scene('an upgrade with the old values and a DNS cache of 30 s', async () => {
    stage.names.cacheMs = 30_000
    await succeeds(release.tryValues({ settings: {} }, ['--reuse-values']))
    await release.settled()
    const { address } = await lookup(`moldau-0.moldau-brokers.${release.namespace}.svc.cluster.local`)
    assert.equal(
      address,
      (await release.pod(0))?.status.podIP,
      'the last pod is not ready before the cache has expired'
    )
    await checkVersion(release, VERSION)
  })
  await scene(
    'a setting that conflicts with the data stops at one pod, and a rollback with --wait ends that',
    async () => {
      stage.names.cacheMs = 0
      // With the hooks, Helm fails or succeeds, depending on whether moldau-apply runs before the pod stops.
      await succeeds(release.tryValues(OTHER_CLUSTER, ['--no-hooks']))
      await release.logged(2, OTHER_CLUSTER.settings['moldau.cluster.id'])
      await succeeds(release.tool('helm', 'rollback', 'moldau', '--wait'))
      assert(await release.isSettled())
    }
  )
  await scene(`a rollback to ${NEWEST_RELEASE}`, async () => {
    await succeeds(release.tool('helm', 'rollback', 'moldau', '1'))
    await release.settled()
    await checkVersion(release, NEWEST_RELEASE)
  })
}

export async function playMistaken(stage: Stage): Promise<void> {
  const release = new Release(stage, 'mistaken', {
    topics,
    jobs: { awaitRollout: true },
    resources: { limits: { cpu: 1 } }
  })
  const application = new Application()
  const scene = scenesBeside(release, application)
  await scene('under a quota, an upgrade repairs an install in which all pods crash', async () => {
    await stage.plane.addNamespace(release.namespace)
    await succeeds(release.tool('kubectl', 'create', 'quota', 'team', '--hard=limits.cpu=5,limits.memory=5Gi'))
    await succeeds(release.tryValues(MISTYPED, ['--no-hooks']))
    await release.logged(0, 'zstandard')
    await release.setValues({ settings: {} })
    await application.start(release.bootstrap)
  })
  await scene('whatever a start refuses changes no pod', async () => {
    await checkRefused(release, { settings: { 'moldau.topics.file': '/none' } }, /no such file/)
    await checkRefused(release, { extraEnv: [{ name: 'KAFKA_NUM_PARTITIONS', value: 'many' }] }, /many/)
    await checkRefused(release, { ...MISTYPED, image: { tag: NEWEST_RELEASE } }, /zstandard/)
    assert.match((await release.tool('helm', 'rollback', 'moldau', '1')).stderr, /zstandard/)
    // Helm counts a refused rollback as pending, until another one succeeds.
    await succeeds(release.tool('helm', 'rollback', 'moldau', '2'))
  })
  await scene('an upgrade fails when its first pod crashes, and a killed pod keeps its settings', async () => {
    const { code, stderr } = await release.tryValues(OTHER_CLUSTER)
    assert.equal(code, 1)
    assert.match(stderr, /moldau-2 keeps crashing/)
    await checkRestartsWithout(release, 'moldau.cluster.id')
  })
  await scene('a rollback replaces the crashing pod, also after the loss of a second one', async () => {
    await succeeds(release.tool('kubectl', 'delete', 'pod', 'moldau-1', '--grace-period=1'))
    await succeeds(release.tool('helm', 'rollback', 'moldau', '2'))
    assert(await release.isSettled())
  })
}

async function checkRefused(release: Release, changes: object, reason: RegExp): Promise<void> {
  const before = await release.uids()
  const { code, stderr } = await release.tryValues(changes)
  assert.equal(code, 1)
  assert.match(stderr, reason)
  assert(await release.isSettled())
  assert.deepEqual(await release.uids(), before)
}

/** Kills the node of a pod that a rolling update has not reached. */
async function checkRestartsWithout(release: Release, setting: string): Promise<void> {
  await release.stage.kubelet.kill((await release.pod(1))!)
  await until('the killed node is ready again', WAIT_MS, async () =>
    (await release.pod(1))?.status.containerStatuses?.find(each => each.ready && each.restartCount === 1)
  )
  assert(!(await release.exec(1, ['cat', '/etc/moldau/config/server.properties'])).includes(setting))
}

async function checkVersion(release: Release, version: string): Promise<void> {
  for (const number of [0, 1, 2]) assert.equal(await release.exec(number, ['moldau', '--version']), `${version}\n`)
}
