// A cluster that has grown from one node under the last release, by its guide, is upgraded and rolled back node by node
// under load. In between, its first node is put back to a copy from before the growth.
import assert from 'node:assert/strict'
import { cpSync, existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { Application, Site } from '../../cluster/runbooks/site.ts'
import { CLI } from '../../harness/processes.ts'
import { missingTool } from '../../missing-tools.ts'
import { NEWEST_RELEASE, programOf, RELEASES } from '../frame/cache.ts'
import type { Checks, Suite } from '../frame/suite.ts'
import { obstaclesTo } from './rollback.ts'

const RELEASED = programOf(RELEASES[NEWEST_RELEASE])
const ALL = [1, 2, 3]
const ONLY_SETTING = 'group.initial.rebalance.delay.ms=0'

export const upgradeGrown: Suite = {
  name: 'upgrade-grown',
  settings: {},
  async run({ kind, scratch }, checks) {
    if (kind !== 'moldau') return checks.notApplicable('all', 'this suite starts its own brokers')
    if (!existsSync(RELEASED))
      return checks.skip('all', missingTool('releases', '--build compiles them in a clone with its history'))
    await using cleanUps = new AsyncDisposableStack()
    const owner = { teardown: (cleanUp: () => Promise<void>) => cleanUps.defer(cleanUp) }
    await play(await Site.configure(owner, ALL.length), owner, join(scratch, 'copy'), checks)
  }
}

async function play(site: Site, owner: Parameters<typeof Application.start>[0], copy: string, checks: Checks) {
  const { nodes } = site
  for (const id of ALL) nodes.configure(id, 'broker,controller', id === 1 ? [] : ALL, ONLY_SETTING)
  await nodes.start(1, { program: RELEASED })
  await nodes.end(1, 'SIGTERM')
  cpSync(nodes.directory(1), copy, { recursive: true })
  await nodes.start(1, { program: RELEASED })
  await Promise.all([2, 3].map(id => nodes.start(id, { program: RELEASED })))
  await site.diagnosis(/all 3 voters follow/)
  const application = await Application.start(owner, site)
  const restartAll = async (program: string): Promise<void> => {
    for (const id of ALL) {
      await site.inSync(...ALL)
      await nodes.end(id, 'SIGTERM')
      await nodes.start(id, { program })
      await application.continues()
    }
  }

  await checks.check('the nodes are upgraded under load', () => restartAll(CLI))
  await checks.check('doctor names the setting that the first node lacks', async () => {
    await site.diagnosis(/settings of node 1 name no other controller/)
    nodes.configure(1, 'broker,controller', ALL, ONLY_SETTING)
  })
  await checks.check('the first node returns from before the growth, and rejoins', async () => {
    await site.inSync(...ALL)
    await site.kill(1)
    rmSync(nodes.directory(1), { recursive: true })
    cpSync(copy, nodes.directory(1), { recursive: true })
    assert.match(await nodes.refusedStart(1), /start it again/)
    await nodes.start(1)
    await site.inSync(...ALL)
    await site.diagnosis(/all 3 voters follow/)
  })
  await checks.check('the nodes are rolled back under load', async () => {
    assert.deepEqual(await obstaclesTo(NEWEST_RELEASE, site.brokers.join()), [])
    await restartAll(RELEASED)
  })
  await checks.check('no acknowledged record is lost or stored twice, and the group reads everything', async () =>
    assert.deepEqual(await application.finish(), [])
  )
}
