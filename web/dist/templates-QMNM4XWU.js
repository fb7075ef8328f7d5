import{a as o,b as r,c as m}from"./chunk-IUI56UT4.js";import"./chunk-3KQSR3YP.js";import"./chunk-EV72474B.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
