// The reason for skipping a check that this machine cannot run. `.ci/run --full` counts such a check as failed, unless
// `--without` names the tool.

/** `tools` are single words, and may also be capabilities such as `root`. */
export function missingTool(tools: string | readonly string[], hint?: string): string {
  return `missing tool: ${[tools].flat().join(', ')}${hint === undefined ? '' : ` (${hint})`}`
}

/** For what the suites download or compile. */
export function notBuilt(tool: string): string {
  return missingTool(tool, 'npm run interop -- --build installs it')
}

/** The tools that a line of output reports as missing. */
export function missingToolsIn(line: string): string[] {
  return /: missing tool: ([^\s,]+(?:, [^\s,]+)*)/.exec(line)?.[1]?.split(', ') ?? []
}
