import{a as o,b as r,c as m}from"./chunk-44DLWO2D.js";import"./chunk-JTE24JXB.js";import"./chunk-ZS44LYV3.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
