// What differs between systems in tests. A test that cannot run on all of them says why:
// `test('...', needsUnix('signals'), async t => ...)`.
import { execFileSync } from 'node:child_process'
import { statSync } from 'node:fs'
import { sep } from 'node:path'
import { missingTool } from './missing-tools.ts'

export const isWindows = process.platform === 'win32'
export const isLinux = process.platform === 'linux'

/** Skips a test on Windows. `what` names what the test uses and Windows lacks. */
export function needsUnix(what: string): { skip: string | false } {
  return { skip: isWindows && missingTool('unix', what) }
}

/** Skips a test on all systems but Linux. */
export function needsLinux(what: string): { skip: string | false } {
  return { skip: !isLinux && missingTool('linux', what) }
}

/** Whether other users are kept from reading. On Windows that is so if a file inherits no permissions, which icacls marks
 *  with (I); folders there keep their permissions. */
export function isPrivate(path: string): boolean {
  if (!isWindows) return (statSync(path).mode & 0o077) === 0
  return statSync(path).isDirectory() || !execFileSync('icacls', [path], { encoding: 'utf8' }).includes('(I)')
}

/** A path for a properties file, in which a backslash would begin an escape sequence. */
export function withSlashes(path: string): string {
  return path.replaceAll(sep, '/')
}
