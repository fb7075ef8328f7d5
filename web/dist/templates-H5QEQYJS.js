import{a as o,b as r,c as m}from"./chunk-GPGHBOGJ.js";import"./chunk-QAOHDU4M.js";import"./chunk-CXV7HACC.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
