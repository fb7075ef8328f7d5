import Checkout from "@/app/page";

// The build renders only a path that reads no flag, so Next.js treats the whole route as static.
export const generateStaticParams = () => [{ id: "listed" }];

export default async function Page({ params }: { params: Promise<{ id: string }> }) {
  return (await params).id === "listed" ? null : <Checkout />;
}
