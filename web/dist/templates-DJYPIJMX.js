import{a as o,b as r,c as m}from"./chunk-GXZGQZKN.js";import"./chunk-HOJAJD77.js";import"./chunk-4WTJ53B7.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
