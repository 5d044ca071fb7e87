// Whichever file operation fails during startup, the next start must still find all records.
import assert from 'node:assert/strict'
import { test } from 'tap'
import type { Fault } from '../../../storage/files/disk-faults.ts'
import { until } from '../../harness/waiting.ts'
import { nodeWithTopics } from './disk-node.ts'

const FAULTS = [
  { operation: 'write', code: 'ENOSPC' },
  { operation: 'open', code: 'EMFILE' },
  { operation: 'read', code: 'EIO' },
  { operation: 'list', code: 'EMFILE' },
  { operation: 'sync', code: 'EIO', path: '/one-0' }
] as const

for (const kind of FAULTS) {
  test(`no record is lost if any ${kind.operation} during startup fails with ${kind.code}`, async t => {
    for (let step = 0; ; step++) {
      const node = await nodeWithTopics(t, 'log.dirs=/m')
      node.cutPower()
      const fault: Fault = { path: '/', ...kind, after: step, times: 1 }
      node.files.inject(fault)
      let isOver = false
      const end = (): void => {
        isOver = true
      }
      node.start().then(end, end)
      // After a disk error, the start may never return: the broker may just report a fatal error.
      await until(() => isOver || (kind.code === 'EIO' && node.fatal !== null))
      node.cutPower()
      if (fault.times === 1) return void t.ok(step > 0, `${step} steps`)
      node.files.heal()
      await node.start()
      assert.deepEqual([await node.read('one'), await node.read('two')], [['old'], ['old']], `step ${step}`)
      node.cutPower()
    }
  })
}
