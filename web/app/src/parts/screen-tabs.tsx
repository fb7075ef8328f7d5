// The tabs of the screens that share a navigation entry. The frame provides them, and each screen places them below its title.
import { type ComponentChildren, createContext } from "preact";
import { useContext } from "preact/hooks";

export const TabsOfEntry = createContext<ComponentChildren>(null);

export const ScreenTabs = () => <>{useContext(TabsOfEntry)}</>;
