// The assignor "sticky" of streams groups. Members get equal numbers of active tasks, and equal numbers of stateful
// active tasks. Within these limits a task stays where it runs, or goes to a process that has its state. Two copies of
// a task are never in one process.
import { evenLoads } from '../assigned/even-loads.ts'
import { entriesOf, type Owned, put } from '../assigned/ownership.ts'
import type { Work } from '../assigned/target.ts'
import { ROLES, type Target, type TaskOffset } from './group.ts'

export interface Assignee {
  readonly memberId: string
  readonly processId: string
  readonly previous: Target
  readonly taskOffsets: readonly TaskOffset[]
}

export interface TaskGroup {
  readonly subtopologyId: string
  readonly taskCount: number
  readonly hasState: boolean
}

interface Runner extends Assignee {
  /** All members of the same process. */
  readonly process: Runner[]
  readonly active: Owned
  readonly standby: Owned
  load: number
}

interface Task extends TaskGroup {
  readonly partition: number
  ranOn: Runner | null
  /**
   * The members that have local state for the task. A member to which a copy is assigned counts as more up to date than
   * any member that only reports an offset.
   */
  readonly states: { readonly runner: Runner; readonly offset: number }[]
  /** The members that get a copy of the task. The member with the active copy comes first. */
  readonly copies: Runner[]
}

export function* assignTasks(
  members: readonly Assignee[],
  groups: readonly TaskGroup[],
  standbyReplicas: number
): Work<Map<string, Target>> {
  const runners = runnersOf(members)
  const tasks = runners.length === 0 ? [] : yield* tasksOf(groups, runners)
  const stateful = tasks.filter(task => task.hasState)
  yield* assignActive(stateful, runners)
  yield* assignActive(
    tasks.filter(task => !task.hasState),
    runners
  )
  const replicas = Math.min(standbyReplicas, new Set(runners.map(each => each.process)).size - 1)
  const quota = Math.ceil((tasks.length + replicas * stateful.length) / runners.length)
  if (replicas > 0) yield* assignStandbys(stateful, runners, 1 + replicas, quota)
  const targets = new Map<string, Target>()
  const listOf = (owned: Owned) =>
    entriesOf(owned, 'subtopologyId').map(({ subtopologyId, partitions }) => ({ subtopologyId, partitions }))
  for (const { memberId, active, standby, load } of runners) {
    targets.set(memberId, { activeTasks: listOf(active), standbyTasks: listOf(standby), warmupTasks: [] })
    yield 20 + 3 * load
  }
  return targets
}

/**
 * Orders the members round-robin by process: the first member of each process, then the second of each, and so on. Even
 * a small number of tasks is then spread over the processes.
 */
function runnersOf(members: readonly Assignee[]): Runner[] {
  const processes = new Map<string, Runner[]>()
  const ranked = members.map(member => {
    const process = processes.get(member.processId) ?? []
    processes.set(member.processId, process)
    const runner: Runner = { ...member, process, active: new Map(), standby: new Map(), load: 0 }
    return { runner, rank: process.push(runner) }
  })
  return ranked.sort((a, b) => a.rank - b.rank).map(({ runner }) => runner)
}

function* tasksOf(groups: readonly TaskGroup[], runners: readonly Runner[]): Work<Task[]> {
  const tasks = new Map<string, Task[]>()
  for (const { subtopologyId, taskCount, hasState } of groups) {
    const create = (_: unknown, partition: number): Task => ({
      subtopologyId,
      taskCount,
      hasState,
      partition,
      ranOn: null,
      states: [],
      copies: []
    })
    tasks.set(subtopologyId, Array.from({ length: taskCount }, create))
    yield 2 * taskCount
  }
  for (const runner of runners) {
    for (const role of ROLES) {
      for (const { subtopologyId, partitions } of runner.previous[role]) {
        for (const partition of partitions) {
          const task = tasks.get(subtopologyId)?.[partition]
          task?.states.push({ runner, offset: Number.MAX_VALUE })
          if (task && role === 'activeTasks') task.ranOn = runner
        }
        yield partitions.length
      }
    }
    for (const { subtopologyId, partition, offset } of runner.taskOffsets)
      tasks.get(subtopologyId)?.[partition]?.states.push({ runner, offset })
    yield runner.taskOffsets.length
  }
  // Sorting by partition interleaves the subtopologies, so a member that gives up tasks keeps some of each subtopology.
  return [...tasks.values()].flat().sort((a, b) => a.partition - b.partition)
}

function* assignActive(tasks: readonly Task[], runners: readonly Runner[]): Work<void> {
  if (tasks.length === 0) return
  let { level, extras } = evenLoads(
    runners.map(each => each.load),
    tasks.length
  )
  const offer = (task: Task, runner: Runner): boolean => {
    if (runner.load > level || (runner.load === level && extras === 0)) return false
    if (runner.load === level) extras--
    give(task, runner, runner.active)
    return true
  }
  const open = (): Task[] => tasks.filter(task => task.copies.length === 0)
  for (const task of tasks) {
    if (task.ranOn) offer(task, task.ranOn)
    yield 3
  }
  for (const task of open()) {
    nearState(task).some(runner => offer(task, runner))
    yield 5
  }
  const queue = [...runners].sort((a, b) => a.load - b.load)
  let next = 0
  for (const task of open()) {
    while (!offer(task, queue[next]!)) next++
    queue.push(queue[next++]!)
    yield 3
  }
}

function* assignStandbys(
  tasks: readonly Task[],
  runners: readonly Runner[],
  copies: number,
  quota: number
): Work<void> {
  const fits = (task: Task, runner: Runner): boolean => task.copies.every(each => each.process !== runner.process)
  for (const task of tasks) {
    for (const runner of nearState(task)) {
      if (task.copies.length < copies && runner.load < quota && fits(task, runner)) give(task, runner, runner.standby)
    }
    yield 10
  }
  for (const task of tasks) {
    while (task.copies.length < copies) {
      let best: Runner | undefined
      for (const runner of runners) if (runner.load < (best?.load ?? Infinity) && fits(task, runner)) best = runner
      give(task, best as Runner, (best as Runner).standby)
      yield 3 + runners.length / 20
    }
  }
}

/**
 * The members that have local state for the task, most up to date first. Each of these members is followed by the other
 * members of its process.
 */
function nearState({ states }: Task): Runner[] {
  return states.sort((a, b) => b.offset - a.offset).flatMap(({ runner }) => [runner, ...runner.process])
}

function give(task: Task, runner: Runner, role: Owned): void {
  task.copies.push(runner)
  runner.load++
  put(role, task.subtopologyId, task.partition, 0)
}
