// A CPU limit as in a container, with a control group of version 1 or 2.
import { existsSync, mkdirSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { atWorst } from '../subjects/launch.ts'

const PERIOD_US = 100_000

/** `cores` may be a fraction. Throws without the permission to create control groups. */
export function limitCpu(pid: number, cores: number): void {
  const isUnified = existsSync('/sys/fs/cgroup/cgroup.controllers')
  const parent = isUnified ? '/sys/fs/cgroup' : '/sys/fs/cgroup/cpu'
  const group = join(parent, `moldau-bench-${pid}`)
  const set = (directory: string, file: string, value: number) =>
    writeFileSync(join(directory, file), String(value), { flag: 'r+' })
  mkdirSync(group)
  atWorst(() => {
    if (existsSync(`/proc/${pid}`)) set(parent, 'cgroup.procs', pid)
    rmdirSync(group)
  })
  set(group, isUnified ? 'cpu.max' : 'cpu.cfs_quota_us', Math.round(cores * PERIOD_US))
  set(group, 'cgroup.procs', pid)
}
