import{a as o,b as r,c as m}from"./chunk-PGHZKN4I.js";import"./chunk-O35ECM72.js";import"./chunk-K72ICU72.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
