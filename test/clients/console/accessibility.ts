// Checks what a page shows with axe-core, and the way of the focus through a dialog.
import axe, { type Result } from 'axe-core'
import type { Page } from 'playwright-core'
import type { Test } from 'tap'

/** All default rules in the light theme, and the contrasts in the dark one. */
export async function isAccessible(t: Test, page: Page, name: string): Promise<void> {
  // The page's content security policy would refuse a script element.
  if (await page.evaluate('typeof axe === "undefined"')) await page.evaluate(axe.source)
  const found: string[] = []
  for (const colorScheme of ['dark', 'light'] as const) {
    await page.emulateMedia({ colorScheme })
    const options = { resultTypes: ['violations'], ...(colorScheme === 'dark' && { runOnly: ['color-contrast'] }) }
    const violations = await page.evaluate<Result[]>(`axe.run(${JSON.stringify(options)}).then(all => all.violations)`)
    found.push(...violations.map(({ id, nodes }) => `${id} (${colorScheme}): ${nodes[0]?.html}`))
  }
  t.strictSame(found, [], `axe-core finds nothing in ${name}`)
}

/** Opens a dialog with the keyboard, checks it before and after `use`, and closes it with Escape. */
export async function hasAccessibleDialog(t: Test, page: Page, name: string, use?: () => Promise<void>): Promise<void> {
  const button = page.getByRole('button', { name, exact: true }).first()
  await button.press('Enter')
  await page.getByRole('dialog').waitFor()
  await isAccessible(t, page, `the dialog of '${name}'`)
  if (use !== undefined) {
    await use()
    await isAccessible(t, page, `the result of '${name}'`)
  }
  await page.keyboard.press('Escape')
  await page.locator('dialog').waitFor({ state: 'detached' })
  t.equal(await button.and(page.locator(':focus')).count(), 1, `the focus returns to '${name}'`)
}
