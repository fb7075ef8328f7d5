import{a as o,b as r,c as m}from"./chunk-YBXDE5WT.js";import"./chunk-AVJ4SU7L.js";import"./chunk-DSHKU6QG.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
