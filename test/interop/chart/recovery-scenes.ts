// Runs the manual's kubectl commands for a lost majority, beside a producer and a group.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { Application, scenesBeside } from './application.ts'
import { succeeds } from './control-plane.ts'
import { PARTITIONS } from './load.ts'
import { CLONE, Release, type Stage } from './release.ts'

const RUNBOOK = `${CLONE}/docs/troubleshooting/lost-majority.md`

export async function playRecovered(stage: Stage): Promise<void> {
  const release = new Release(stage, 'recovered', { topics: [{ name: 'orders', partitions: PARTITIONS }] })
  const application = new Application()
  const scene = scenesBeside(release, application)
  await scene('three brokers take records', async () => {
    await stage.plane.addNamespace(release.namespace)
    await release.setValues({})
    await application.start(release.bootstrap)
  })
  await scene('two volumes are lost, and the runbook brings the cluster back', async () => {
    await release.replace([1, 2], { withVolume: true })
    for (const [, words] of readFileSync(RUNBOOK, 'utf8').matchAll(/^kubectl (.*)/gm))
      await succeeds(stage.plane.tool('kubectl', ['-n', release.namespace, ...words!.split(' ')]))
    assert(await release.isSettled())
    assert.deepEqual(await release.voters(), [0, 1, 2])
  })
}
