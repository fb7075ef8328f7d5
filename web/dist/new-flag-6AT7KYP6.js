import{a as o,b as r,c as m,d as p}from"./chunk-JA4VOANX.js";import"./chunk-4GRIRF4L.js";import"./chunk-LC3H2VA3.js";export{o as createFlag,m as createTurnedOff,r as editNewFlag,p as newFlag};
