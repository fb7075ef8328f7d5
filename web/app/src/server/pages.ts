// Reads lists that the API returns in pages.

/** readAllPages calls read with the token of each page, and returns all responses in order. */
export async function readAllPages<Page extends { nextPageToken?: string }>(read: (pageToken: string) => Promise<Page>): Promise<Page[]> {
  const pages: Page[] = [];
  let pageToken: string | undefined = "";
  do {
    const page: Page = await read(pageToken);
    pages.push(page);
    pageToken = page.nextPageToken;
  } while (pageToken);
  return pages;
}
