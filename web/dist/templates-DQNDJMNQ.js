import{a as o,b as r,c as m}from"./chunk-OY3YKJRH.js";import"./chunk-YFGLEWJX.js";import"./chunk-B5PMMS4K.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
