// Lays out a table for a terminal, or as Markdown.

export function linesOf(head: readonly string[], body: readonly string[][], isMarkdown: boolean): string[] {
  const rows = [head, ...body]
  const widths = head.map((_, column) => Math.max(...rows.map(row => row[column]?.length ?? 0)))
  return isMarkdown
    ? rows.map(row => `| ${row.join(' | ')} |`).toSpliced(1, 0, `${'|---'.repeat(head.length)}|`)
    : rows.map(row =>
        row
          .map((cell, column) => cell.padEnd(widths[column] ?? 0))
          .join('  ')
          .trimEnd()
      )
}

export function markdownTableOf(head: readonly string[], body: readonly string[][]): string {
  return linesOf(head, body, true).join('\n')
}
