// Draws the headline figures as an SVG image, with one bar chart for each row. Each has its own scale, which begins at zero.
import { medianOf, numberText, type Run } from '../runs.ts'
import { COLUMNS, EVENT_ROWS, longestPauseOf, measuredIn, THROUGHPUT_ROWS } from './figures.ts'

/** For each column. They also differ in brightness. */
const COLORS = ['#c3c9d1', '#7fb0f5', '#6e7885', '#0b5cd5'] as const
const MARGIN = 20
const PANELS_PER_ROW = 2
const PANEL_WIDTH = 430
const NAME_WIDTH = 160
const BAR_WIDTH_MAX = 190
const BAR_HEIGHT = 14
const LINE_HEIGHT = 19
const PANEL_HEIGHT = (COLUMNS.length + 2) * LINE_HEIGHT

const panelsOf = (runs: readonly Run[]) => [
  ...measuredIn(runs, THROUGHPUT_ROWS).map(([row, what]) => ({
    title: `${what} (records/s)`,
    values: COLUMNS.map(column => medianOf(runs, [column, row, 'perSecond']))
  })),
  ...measuredIn(runs, EVENT_ROWS).map(([row, what]) => ({
    title: `${what} (seconds; lower is better)`,
    values: COLUMNS.map(column => longestPauseOf(runs, column, row))
  }))
]

function text(x: number, y: number, content: string, attributes = ''): string {
  const escaped = content.replaceAll('&', '&amp;').replaceAll('<', '&lt;')
  return `<text x="${x}" y="${y}"${attributes}>${escaped}</text>`
}

function panelOf(title: string, values: readonly number[], x: number, y: number): string[] {
  return [
    text(x, y, title, ' font-weight="bold"'),
    ...values.flatMap((value, column) => {
      const middle = y + (column + 1) * LINE_HEIGHT
      const width = Math.max(1, Math.round((BAR_WIDTH_MAX * value) / Math.max(...values)))
      const corner = `x="${x + NAME_WIDTH}" y="${middle - BAR_HEIGHT / 2}"`
      return [
        text(x, middle, COLUMNS[column]!),
        `<rect ${corner} width="${width}" height="${BAR_HEIGHT}" fill="${COLORS[column]}"/>`,
        text(x + NAME_WIDTH + width + 5, middle, numberText(value))
      ]
    })
  ]
}

export function chartOf(runs: readonly Run[], caption: string): string {
  const panels = panelsOf(runs)
  const elements = panels.flatMap(({ title, values }, index) => {
    const x = MARGIN + (index % PANELS_PER_ROW) * PANEL_WIDTH
    return panelOf(title, values, x, MARGIN + Math.floor(index / PANELS_PER_ROW) * PANEL_HEIGHT)
  })
  const y = MARGIN + Math.ceil(panels.length / PANELS_PER_ROW) * PANEL_HEIGHT
  const size = `width="${2 * MARGIN + PANELS_PER_ROW * PANEL_WIDTH}" height="${y + MARGIN}"`
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" ${size} font-family="Helvetica, Arial, sans-serif" font-size="12">`,
    '<title>moldau and Apache Kafka</title>',
    '<style>text { dominant-baseline: central; fill: #1f2328 }</style>',
    // The page that shows the image may be dark.
    `<rect ${size} fill="white"/>`,
    ...elements,
    text(MARGIN, y, caption),
    '</svg>\n'
  ].join('\n')
}
