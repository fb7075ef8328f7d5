export { default, generateStaticParams } from "../../some-paths/[id]/page";
export const dynamic = "force-dynamic";
