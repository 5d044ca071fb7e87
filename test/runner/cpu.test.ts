// The processor time of a tree of processes, from samples of all processes.
import { test } from 'tap'
import { ProcessTree, timesOf } from './cpu.ts'

const at = (pid: number, parentPid: number, ticks: number, startTick = 0) => ({ pid, parentPid, ticks, startTick })

test('children count once, whether they run or have ended, and strangers never', async t => {
  const tree = new ProcessTree(10)
  t.equal(tree.add([at(12, 11, 4), at(10, 1, 1), at(11, 10, 2), at(20, 1, 100)]), 7)
  t.equal(tree.add([at(10, 1, 8), at(20, 1, 100)]), 8)
  t.equal(tree.add([at(10, 1, 8), at(11, 20, 50, 999)]), 8, 'the id of a child is used again')
})

test('a daemon counts with its last sample', async t => {
  const tree = new ProcessTree(10)
  tree.add([at(10, 1, 0), at(11, 10, 1), at(12, 11, 2)])
  t.equal(tree.add([at(10, 1, 1), at(12, 1, 30), at(13, 12, 5)]), 36)
  t.equal(tree.add([at(10, 1, 2), at(12, 1, 40)]), 42)
  t.equal(tree.add([at(10, 1, 3)]), 43)
})

test('the name of a process may contain spaces and brackets', async t => {
  const stat = '7 (a) b) S 3 7 7 0 -1 0 0 0 0 0 1000 200 30 4 20 0 1 0 555 0'
  t.strictSame(timesOf(stat), { pid: 7, parentPid: 3, startTick: 555, ticks: 1234 })
})
