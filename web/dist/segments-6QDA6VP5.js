import{a as o,b as r}from"./chunk-RU6GD6L5.js";import"./chunk-AQANSGBK.js";import"./chunk-4GRIRF4L.js";import"./chunk-LC3H2VA3.js";export{o as Referrers,r as Segments};
