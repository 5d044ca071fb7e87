// Skips the tests that need a program which is not installed.
import { spawnSync } from 'node:child_process'
import { missingTool } from '../missing-tools.ts'

export function needsTool(name: string): { skip: string | false } {
  const { error } = spawnSync(name, ['--help'], { stdio: 'ignore' })
  return { skip: error !== undefined && missingTool(name) }
}
