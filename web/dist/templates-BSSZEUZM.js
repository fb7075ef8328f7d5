import{a as o,b as r,c as m}from"./chunk-MNH232OG.js";import"./chunk-6H3UPQAT.js";import"./chunk-5G5HPH4Y.js";export{m as Templates,r as guardsAllChanges,o as useTemplates};
