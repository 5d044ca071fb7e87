// What doctor, cluster, topic describe and the console say while the directory of the store is not mounted.
import { mkdirSync, renameSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'tap'
import type { Topic } from '../../../clients/console/contract/contract.ts'
import { longOnly } from '../../form.ts'
import { temporaryDirectory } from '../../harness/directories.ts'
import { shows } from '../../harness/shows.ts'
import { eventually } from '../../harness/waiting.ts'
import { run } from '../commands/command-process.ts'
import { startProcess } from '../console/console-process.ts'
import { allBeginWith } from './scene.ts'

const options = process.platform === 'win32' ? { skip: 'a link cannot be replaced in one step' } : longOnly

test('the store is not mounted', options, async t => {
  const home = temporaryDirectory()
  const mount = (name: string): void => {
    mkdirSync(join(home, name), { recursive: true })
    symlinkSync(join(home, name), join(home, 'next'))
    renameSync(join(home, 'next'), join(home, 'store'))
  }
  mount('disk')
  const broker = await startProcess(t, [
    `moldau.remote.store=file:${join(home, 'store')}`,
    'remote.log.manager.task.interval.ms=100',
    'moldau.remote.upload.max.age.ms=1'
  ])
  const viewpoint = { bootstrap: broker.bootstrap, console: broker.address }
  const topic = async () => (await (await fetch(`${broker.address}/api/topics/cold`)).json()) as Topic
  const uploaded = (end: number) => eventually(topic, each => each.partitions[0]?.tiers?.remoteEnd === end)
  t.equal((await run(broker, ['topic', 'create', 'cold', '--set', 'remote.storage.enable=true'])).err, '')
  await run(broker, ['produce', 'cold'], 'one\n')
  shows(t, (await uploaded(1)).partitions[0]?.tiers, { localStart: 0, uploadLagBytes: 0, failure: null })

  mount('bare')
  await run(broker, ['produce', 'cold'], 'two\n')
  const { doctor } = await allBeginWith(
    t,
    viewpoint,
    /problem the object store has been unusable .* current throughput .* is it mounted/
  )
  t.equal(doctor.code, 1)
  t.notMatch(doctor.text, /no disk will/)
  await eventually(topic, each => Boolean(each.partitions[0]?.tiers?.failure))
  const { out } = await run(broker, ['topic', 'describe', 'cold'])
  t.match(
    out,
    /REMOTE END .* UPLOAD LAG\n +0 +1 +\d+ B +0 +\d+ B +\d+ B, \w+\nthe last upload .* partition 0 has failed: .* mounted/
  )

  mount('disk')
  await uploaded(2)
  await eventually(
    () => run(broker, ['doctor']),
    each => /^ok +the object store file:/m.test(each.out)
  )
})
